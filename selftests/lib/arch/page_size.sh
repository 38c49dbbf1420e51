# shellcheck shell=bash
# page_size.sh: metadata states with different page sizes. Source it after tap.sh.
#
#   page_size_begin               builds the shim, or skips the case
#   page_size_with BYTES COMMAND  what the command starts gets that page size from sysconf(3)
#   page_size_of STATE_DIR        prints the page size of shard 0's LMDB file
#   page_size_edits DIR           creates and extends small files, which splits full pages
#   page_size_sums DIR            prints checksums, for page_size_verify DIR FILE
#   page_size_adopt TARGET BACKUP SUMS BYTES    the stopped server of cluster.sh takes over the file
#                                 system of another machine, whose LMDB pages have BYTES
page_size_begin() {
	cc -shared -fPIC -o "$T_DIR/page_size.so" -x c - <<'END' || skip_all "this needs a C compiler"
#include <stdlib.h>
#include <unistd.h>
long __sysconf(int name);
long sysconf(int name)
{
	return name == _SC_PAGESIZE ? atol(getenv("PAGE_BYTES")) : __sysconf(name);
}
END
}
page_size_with() {
	PAGE_BYTES=$1 LD_PRELOAD=$T_DIR/page_size.so ASAN_OPTIONS=${ASAN_OPTIONS-}:verify_asan_link_order=0 "${@:2}"
}
page_size_of() { od -An -tu4 -j 40 -N 4 "$(find "$1" -name data.mdb)" | tr -d ' '; }
page_size_edits() {
	timeout -s KILL "$(slow 120)" python3 - "$1" <<'END'
import os, random, sys
random.seed(1)
def save(path, size):
    with open(path, "ab") as file:
        file.write(random.randbytes(size))
        file.flush()
        os.fsync(file.fileno())
for run in range(3):
    os.makedirs(f"{sys.argv[1]}/{run}")
    for i in range(40):
        save(f"{sys.argv[1]}/{run}/log{i}", 6)
    for i in range(40):
        save(f"{sys.argv[1]}/{run}/log{i}", random.randint(1500, 2000))
END
}
page_size_sums() { (cd "$1" && find . -type f -exec sha256sum {} +); }
page_size_verify() { (cd "$1" && sha256sum --quiet -c "$2"); }
page_size_adopt() {
	rm -r "$T_DIR/state"
	sed -i "s|^path = .*|path = $1|" "$T_DIR/claudefsd.conf"
	try "the other machine's backup is restored" "$T_BIN/claudefs" meta restore --config "$T_DIR/claudefsd.conf" --yes "$2"
	cluster_restart
	is "$(page_size_of "$T_DIR/state")" "$4" "the state has that machine's pages"
	cluster_mount a
	try "its files are intact" page_size_verify "$T_DIR/a" "$3"
	try "more files are edited" page_size_edits "$T_DIR/a/adopted"
	cluster_umount a
	try "another backup is taken" "$T_BIN/claudefs" meta backup "$T_DIR/adopted.backup" "$CLUSTER_ADDR"
	cluster_stop
	try "fsck finds nothing wrong" cluster_fsck
}
