#!/bin/bash
# With two replicas on servers of unequal size, and a failover while data is dirty, all that two
# mounts accepted before ENOSPC is stored.
# lane: long
# timeout: 400
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/writeback/lib.sh"

servers_begin
sizes=(- 400M 400M 3G)
for i in 1 2 3; do
	SERVER_SIZE=${sizes[i]} server_make $i $'members = 1@127.0.0.1:9511 2@127.0.0.1:9512 3@127.0.0.1:9513\ncopies = 2'
done
CLUSTER_ADDR=127.0.0.1:9511,127.0.0.1:9512,127.0.0.1:9513
try "three servers are up" wait_for 60 servers_up
for m in a b; do cluster_mount $m; done
try "df shows no more than the small servers can replicate" test "$(free_mib a)" -le 800
head -c 5000000 /dev/urandom >source
pids=()
for m in a b; do
	fill $m source &
	pids+=($!)
done
wait_for 60 grep -qs 'a\.10' a.accepted
leader=$(servers_leader)
cluster_kill9 "server$leader"
server_start "$leader"
wait "${pids[@]}"
try "the cluster is complete again" wait_for 60 servers_up
for m in a b; do
	like "$(cat $m.error)" "No space left" "mount $m gets ENOSPC after $(wc -l <$m.accepted) files"
	cluster_umount $m
done
cluster_mount c
for m in a b; do try "all that $m accepted is stored" accepted_intact $m c source; done
cluster_umount c
servers_stop 1 2 3
cluster_end
done_testing
