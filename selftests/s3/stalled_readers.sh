#!/bin/bash
# While 200 readers of evicted files wait for the bucket, a file on flash stays readable on their mount.
# lane: long
# parallel: yes
# tiers: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"

READERS=200
taken() { [ "$(CLUSTER_ADDR=./a cluster_status '{op.lower(): n for op, n in s["fuse"].items()}.get("read", 0)')" -ge $READERS ]; }

s3_start fake
cluster_start 1G
tier_restart "timeout = 3600" "upload_seconds = 3600"
cluster_mount a
mkdir a/cold
for i in $(seq $READERS); do head -c 256K /dev/urandom >"a/cold/$i"; done
sync a/cold/*
tier evict a/cold >/dev/null
tier_write a/hot 8
cluster_umount a
cluster_mount a nolocal_reads
s3_fault hang verb=GET key=blobs/
python3 "$T_TOP/selftests/lib/waiters.py" read a/cold/* &
readers=$!
try "all readers' requests reach the client" wait_for 30 taken
try "a file on flash is read" tier_verify a/hot 8
is "$(jobs -rp | grep -cx $readers)" 1 "while they still wait"
s3_fault_clear
wait $readers
is $? 0 "they succeed when the bucket answers again"
cluster_end
done_testing
