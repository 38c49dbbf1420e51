#!/bin/bash
# A read of evicted data does not wait for a target that is down: it gets the bucket's data or error.
# lane: long
# parallel: yes
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"
. "$T_TOP/selftests/lib/servers.sh"

SERVER_SIZE=256M
FILES=(a/file{1..6}) # two thirds of them have a replica on any one server
servers_begin
tier_store
servers_three
servers_stop
for i in 1 2 3; do
	tier_configure "$i.conf"
	server_start $i
done
try "the servers return with the S3 tier" wait_for 60 servers_up
cluster_mount a
for file in "${FILES[@]}"; do tier_write "$file" 1; done
try "the files are evicted" tier evict a
tier_expect "they leave flash" 'not s["evicting_bytes"]'
tier_remount a

follower=$(($(servers_leader) % 3 + 1))
servers_stop $follower
s3_fault error verb=GET key=blobs/ status=403 code=InvalidObjectState
for file in "${FILES[@]}"; do
	fails "a refused GET fails the read of $file" "Input/output error" \
		timeout "$(slow 120)" dd if="$file" of=/dev/null iflag=direct bs=4k count=1
done
s3_fault_clear
for file in "${FILES[@]}"; do try "$file is readable afterwards" tier_verify "$file" 1; done

server_start $follower
try "the server returns" wait_for 60 servers_up
cluster_umount a
servers_stop
cluster_end
done_testing
