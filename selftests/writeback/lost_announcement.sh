#!/bin/bash
# A client leaves a leader that it cannot reach, and its announcement of that is lost. When the link
# returns, the leader must not conclude that the client's process has ended.
# lane: long
# parallel: yes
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
echo dirty >a/file
sleep 2 # The client sends a heartbeat.

netns_fault mute $host
try "the client leaves the leader" wait_for 30 grep -q "looking for another leader" client-a.log
sleep 0.2
suspend_pid "$(cluster_pid a)"
cat b/file >seen & # A closed socket would answer the recall with a reset.
reader=$!
sleep 0.3
netns_heal
try "its lease runs out" wait_for 60 grep -qE "is silent|fenced" claudefsd{1,2,3}.log
is "$(grep -h fenced claudefsd{1,2,3}.log)" "" "it is not evicted"
kill -CONT "$(cluster_pid a)"
wait $reader
is "$(cat seen)" dirty "the reader gets its dirty data"

for name in a b; do cluster_umount $name; done
servers_stop
done_testing
