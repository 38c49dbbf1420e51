#!/bin/bash
# Churn on two shards fills the cluster twice over. No write fails, the oldest trash goes first, and
# another user's older trash stays.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_real || skip_all "this would fill a real file system"
[ "$(id -u)" = 0 ] || skip_all "needs root"
cluster_start 768M
cluster_mount a
try "a shard is added" claudefs shard add "$CLUSTER_ADDR"
claudefs trash on a --keep 30d
for shard in 0 1; do claudefs volume create a/v$shard --shard $shard; done
head -c 8M /dev/urandom >payload
for shard in 0 1; do install -o 1001 payload a/v$shard/thesis && rm a/v$shard/thesis; done

stored=0
while file=a/v$((stored % 2))/file$stored && [ $stored -lt 160 ] &&
	dd if=payload of=$file bs=1M conv=fsync status=none; do
	rm $file
	stored=$((stored + 1))
done
is $stored 160 "all is written and removed"
for shard in 0 1; do
	fails "shard $shard: the oldest file has expired" "not in your trash" \
		claudefs trash restore a/v$shard/file$shard
	like "$(claudefs trash ls a/v$shard)" "thesis.*file$((158 + shard))" \
		"the newest has not, nor the other user's"
done
like "$(claudefs health "$CLUSTER_ADDR")" "expired early because space was short" "health reports it"
cluster_umount a
cluster_stop
try "the state is consistent" cluster_fsck
cluster_end
done_testing
