#!/bin/bash
# Python's reads move access times, also in a worker that ends without a disconnect.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/python.sh"
. "$T_TOP/selftests/atime/lib.sh"
cluster_real || skip_all "the library needs a server"
python_use gate
python_install

with_fs() { # CODE
	"$python" -c "import claudefs, os
fs = claudefs.ClaudeFileSystem('$CLUSTER_ADDR')
$1"
}
# This ends as abruptly as the workers of a multiprocessing.Pool.
worker_has_reported() {
	with_fs '
for n in range(100):
    fs.cat_file(f"/pool/{n}")
os._exit(0)' && [ "$(accessed seen/pool | wc -w)" = 100 ]
}

cluster_start 256M
cd "$T_DIR" || exit 1
cluster_mount seen cache=none,noatime
mkdir seen/{ways,pool}
make_old seen/ways/{open,cat,batch1,batch2,range,info} seen/pool/{0..99}
touch -d '2 days ago' seen/ways/*
try "a program reads in each way" with_fs '
fs.open("/ways/open").read()
fs.cat_file("/ways/cat")
fs.cat(["/ways/batch1", "/ways/batch2"])
fs.cat_ranges(["/ways/range"], [1], [3])
fs.info("/ways/info")'
is "$(accessed seen/ways)" "batch1 batch2 cat open range" "its exit reports the accesses"
try "a worker that ends abruptly keeps all its files in use" worker_has_reported
cluster_end
done_testing
