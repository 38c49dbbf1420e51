#!/bin/bash
# The first write of a mount meets a narrow path, so the client has no other wait to compare it with.
# lane: long
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/failures/gray.sh"

NETNS_SERVERS+=(4)
GRAY_ADMIN=4
gray_begin jumbo
cluster_mount a
head -c 32M /dev/urandom >data
sleep 20 # a server that has just started is excused

server=$(netns_pick follower)
gray_path_rate "$server" 2mbit
dd if=data of=a/data bs=1M conv=fsync status=none &
writer=$!
gray_names "the first write meets a narrow path" "get slow answers from server .*$NETNS_NET.$server:9510"
wait "$writer"
is $? 0 "the write succeeds"
sent=$(tc -s -j qdisc show dev "veth$server" | jq '.[] | select(.kind == "bfifo") | .bytes')
diag "the client has sent $sent bytes on that path"
try "most of that server's share goes to the others" test "$sent" -lt $((8 << 20))
gray_recovers "the path is mended"
cluster_mount b
try "the data is whole" cmp data b/data
for mount in a b; do cluster_umount $mount; done
servers_stop
done_testing
