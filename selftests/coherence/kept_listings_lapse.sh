#!/bin/bash
# A listing that the kernel keeps ends with its entries' timeout, and with its lease.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/volume_commands.sh"
. "$T_TOP/selftests/lib/ask_once.sh"
cluster_real || skip_all "there is no client to count requests"

du_lists_again() { ! kernel_asks_at_most 0 readdir "$T_DIR/b" du b/dir; }

LEASE_MS=$(slow 1000) commands_begin
mkdir a/dir
touch a/dir/f{1..50}
try "the listing is kept" wait_for 30 kernel_asks_at_most 0 readdir "$T_DIR/b" du b/dir
try "it is fetched again when its entries time out" wait_for 30 du_lists_again

cluster_mount c softerr,timeo=1
mkfifo listed
python3 -S -c 'import os, time
fd = os.open("c/dir", os.O_DIRECTORY)
os.listdir(fd)
open("listed", "w").close()
try:
    while os.listdir(fd):
        time.sleep(0.05)
except TimeoutError:
    open("timed-out", "w").close()' &
lister=$!
cat listed
suspend_pid "$(cluster_pid server)"
try "rewinddir needs the server once the lease has lapsed" wait_for 30 test -e timed-out
kill -CONT "$(cluster_pid server)"
stop_pid $lister
cluster_umount c
commands_end
