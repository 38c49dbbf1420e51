#!/bin/bash
# With 64 KiB pages, the released server's LMDB splits a page wrongly, and the server stops at every
# start. This server opens the same state, has every file, and survives the load. The page size is faked.
# lane: long
# timeout: 1200
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
UPGRADE_FROM=0.2
. "$T_TOP/selftests/upgrade/lib.sh"
printf '%s\n' "$(pkg-config --modversion lmdb)" 0.9.29 | sort -CV || skip_all "the system's LMDB does not have the fault"
upgrade_begin
# The release was linked with the system's LMDB; the other cases share a build with the pinned one.
cp -a "$release_tree" release && rm release/build/release/bin/claudefsd || exit 1
release_tree=$T_DIR/release release_bin=$T_DIR/release/build/release/bin release_ldflags=
try "its server links with the system's LMDB" release_build || exit 1

gcc -shared -fPIC -o pages.so -xc - <<'END' || exit
#include <unistd.h>
long __sysconf(int name);
long sysconf(int name) { return name == _SC_PAGESIZE ? 65536 : __sysconf(name); }
END
# Each file gets a short first line, and later 2 KB. Prints the checksum of each finished file.
load() { # DIR
	timeout "$(slow 120)" python3 - "$1" <<'END'
import hashlib, os, random, sys
random.seed(1)
def append(path, data):
    with open(path, "ab") as f:
        f.write(data)
        f.flush()
        os.fsync(f.fileno())
for run in range(15):
    os.makedirs(f"{sys.argv[1]}/{run}")
    paths = [f"{sys.argv[1]}/{run}/log{i}" for i in range(40)]
    starts = [random.randbytes(6) for _ in paths]
    for path, start in zip(paths, starts):
        append(path, start)
    for path, start in zip(paths, starts):
        rest = random.randbytes(random.randint(1500, 2000))
        append(path, rest)
        print(hashlib.md5(start + rest).hexdigest(), path, flush=True)
END
}
with_large_pages() { LD_PRELOAD=$T_DIR/pages.so "$@"; }
stopped() { wait_for 30 tap_gone "$(cluster_pid server)"; }

with_large_pages released cluster_start 512M
released cluster_mount a softerr,timeo=5
load a/before >before.md5 2>load.log
try "the load stops the released server" stopped
like "$(<claudefsd.log)" "cannot apply log entry" "which cannot apply an entry"
cluster_kill9 a
fails "and stops again at its next start" "cannot apply log entry" \
	with_large_pages timeout "$(slow 30)" "$release_bin/claudefsd" --config claudefsd.conf

with_large_pages cluster_restart
cluster_mount a
try "this server revives it, with all $(wc -l <before.md5) finished files" md5sum --quiet -c before.md5
load a/after >after.md5
is "$(wc -l <after.md5)" 600 "it survives the load"
cluster_mount b
try "and has the data" md5sum --quiet -c <(sed 's| a/| b/|' after.md5)
cluster_end
done_testing
