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

# The file's owner writes without a permission check, and so without a GETATTR.
is_write_deferred() { [ "$(knfsd_errors p WRITE)" -gt "$errors" ]; }
for mode in O_WRONLY O_RDWR; do
	rm crowd-ready crowd-go
	head -c 64K /dev/zero >a/$mode
	mount_data silent writeback_delay=3600
	python3 -c "import mmap, os, time
from concurrent.futures import ThreadPoolExecutor
fd = os.open('p/$mode', os.$mode | os.O_DIRECT)
os.write(os.open('silent/$mode', os.O_WRONLY | os.O_APPEND), b'new')
page = mmap.mmap(-1, 4096)
page.write(b'x' * 4096)
open('crowd-ready', 'w')
while not os.path.exists('crowd-go'):
    time.sleep(0.05)
with ThreadPoolExecutor(16) as pool:
    print(*set(pool.map(lambda i: os.pwrite(fd, page, i * 4096), range(16))))" >crowd.log 2>&1 &
	crowd=$!
	wait_for 60 test -e crowd-ready
	suspend_pid "$(cluster_pid silent)"
	errors=$(knfsd_errors p WRITE)
	touch crowd-go
	try "$mode: the WRITEs are deferred" wait_for 15 is_write_deferred
	is "$(cat p/unrelated)" text "another file is read"
	fails "while the writers are still waiting" "" tap_gone $crowd
	kill -CONT "$(cluster_pid silent)"
	wait $crowd
	is "$(cat crowd.log) $(tr -d x <a/$mode) $(stat -c %s a/$mode)" "4096 new 65539" "then all writes take effect"
	cluster_umount silent
done
