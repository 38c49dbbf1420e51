#!/bin/bash
# A client is evicted after its commit was applied, but before the reply has reached it. The write
# is stored, so fsync must succeed, although the file has changed since the client last saw it.
# lane: long
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/netns.sh"
cluster_real || skip_all "there is no client to evict"
host=4
NETNS_SERVERS+=("$host")
netns_begin
netns_three
MOUNT_NETNS=${netns_holders[host]} cluster_mount a writeback_delay=3600
cluster_mount b

netns_outage_on_request deaf $host &
network=$!
# So small a file travels in its commit, which is then the only request.
python3 - <<'END' &
import os, time
fd = os.open("a/file", os.O_WRONLY | os.O_CREAT)
os.write(fd, b"stored\n")
os.mknod("cut")
os.mknod("written")
while os.path.exists("cut"):
    time.sleep(0.01)
os.fsync(fd)
END
writer=$!
wait_for 60 test -e written -a ! -e cut
cluster_evict a
is "$(cat b/file)" stored "the commit has been applied"
echo more >>b/file
touch heal
wait $network
wait $writer
is $? 0 "fsync succeeds"
is "$(xargs <a/file)" "stored more" "the file has both writes"
try "nothing is in the recovery directory" test ! -e cache-a/recovered
for name in a b; do cluster_umount $name; done
servers_stop
cluster_end
done_testing
