#!/bin/bash
# A reader that has seen a buffered write keeps seeing it, even if its WRITE reaches the client late.
# lane: ci,long
# parallel: yes
# timeout: 200
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cat >late.c <<'EOF'
#include <fcntl.h>
#include <linux/fuse.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>
ssize_t read(int fd, void *buf, size_t size)
{
	const ssize_t n = syscall(SYS_read, fd, buf, size);
	struct fuse_in_header header;

	if (n < (ssize_t)sizeof(header))
		return n;
	memcpy(&header, buf, sizeof(header));
	if (header.opcode == FUSE_WRITE && header.len == n) {
		close(creat(MARK, 0600));
		usleep(3000);
	}
	return n;
}
EOF
cc -shared -fPIC -U_FORTIFY_SOURCE -DMARK="\"$T_DIR/delayed\"" -o late.so late.c ||
	skip_all "this needs a C compiler"

cluster_start
LD_PRELOAD=$T_DIR/late.so ASAN_OPTIONS=${ASAN_OPTIONS-}:verify_asan_link_order=0 cluster_mount a
cluster_mount b
tap_from "$T_PROGS/contend" --procs 4 --rounds "${T_RACE_ROUNDS-$(by_lane 120 400)}" \
	"$T_DIR/a" "$T_DIR/b" versions_order
try "the requests were delayed" test -e delayed
cluster_end
done_testing
