# crowd.sh: a part of ../knfsd.sh. More requests than nfsd has threads wait for a silent mount's file.
# shellcheck shell=bash

is_deferred() { [ "$(knfsd_errors p GETATTR)" -gt "$errors" ]; }

mount_data silent writeback_delay=3600
echo old >a/wanted && echo text >a/unrelated
# With O_PATH descriptors, no lookup holds the NFS client's directory.
python3 -c "import os, time
from concurrent.futures import ThreadPoolExecutor
fd = os.open('p/wanted', os.O_PATH)
os.write(os.open('silent/wanted', os.O_WRONLY | os.O_APPEND), b'new\n')
open('crowd-ready', 'w')
while not os.path.exists('crowd-go'):
    time.sleep(0.05)
with ThreadPoolExecutor(16) as pool:
    print(*set(pool.map(lambda _: os.fstat(fd).st_size, range(16))))" >crowd.log 2>&1 &
crowd=$!
wait_for 60 test -e crowd-ready
suspend_pid "$(cluster_pid silent)"
errors=$(knfsd_errors p GETATTR)
touch crowd-go
try "the excess requests are deferred" wait_for 30 is_deferred
is "$(cat p/unrelated)" text "another file is read"
fails "while the crowd is still waiting" "" tap_gone $crowd
kill -CONT "$(cluster_pid silent)"
wait $crowd
is "$(cat crowd.log)" 8 "then each gets the writer's size"
cluster_umount silent
