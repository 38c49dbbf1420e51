#!/bin/bash
# An added shard loses nothing to a copy of its server, or to a bucket that is rolled back or empty.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/shards.sh"
. "$T_TOP/selftests/lib/recover.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"

SERVER_SIZE=512M SERVER_LINES="lease_ms = 3000" CLUSTER_ADDR=$NODES_ADDR
COPY=127.0.0.1:9512
save_bucket() { # DIRECTORY
	mkdir "$1"
	s3_ls fs/ | while read -r key _; do s3_get "$key" >"$1/${key//\//%}"; done
}
load_bucket() { # [FILE...]
	local file key
	s3_ls fs/ | while read -r key _; do s3_rm "$key"; done
	for file; do key=${file#*/} && s3_put "${key//%//}" "$file"; done
}
verify() { # FILE...
	cluster_mount a
	for file; do try "$file is intact" tier_verify "a/$file" 1; done
	cluster_umount a
}

servers_begin
s3_start fake
server_make 1 "$(tier_section)"
SERVERS+=(2)
sed 's/:9511/:9512/; s/state1/state2/; s|/1\.img|/2.img|' 1.conf >2.conf
health_expect healthy 0 1
for id in 1 2; do try "shard $id is added" shard add; done
cluster_mount a
shards_volumes a 1 2
tier_write a/v1/old 1
try "a file is uploaded" tier flush a
cluster_umount a
servers_stop 1
cp --sparse=always 1.img 2.img
save_bucket old
start_alone 1
cluster_mount a
for file in v1/cached v1/evicted v2/other; do tier_write a/$file 1; done
try "newer files are evicted" tier evict a/v1/evicted a/v2/other
try "... and reach a recovery point" tier flush a
cluster_umount a
servers_stop 1
save_bucket new

before=$(s3_ls fs/shards/)
start 2
TIER_SERVER=$COPY tier_expect_health "an older copy says why it stops" "shard 1: [^!]*not the newest"
CLUSTER_ADDR=$COPY cluster_mount a
rm -r a/v1/old a/v2
cluster_umount a
try "the copy removes a shard" cfs shard remove 2 $COPY
sleep 25 # beyond the quarantine of keys
is "$(s3_ls fs/shards/)" "$before" "it neither writes nor deletes keys"
servers_stop 2

load_bucket
start 1
tier_expect_health "an empty bucket is reported" "data_lost.*shard 1: missing or corrupt blobs"
verify v1/old v1/cached
servers_stop 1
load_bucket new/*
start 1
tier_expect_health "all is well once it is back" "^health +healthy"
verify v1/evicted v2/other

servers_stop 1
load_bucket old/*
start 1
tier_expect_health "a bucket that is rolled back is reported" "data_lost.*shard 1: missing or corrupt blobs"
try "the cluster takes it over" tier take-over --force "$NODES_ADDR"
tier_expect_health "health names the file that only the bucket had" "lost.*/v1/evicted"
cluster_mount a
try "what flash has is uploaded again" tier evict a/v1/cached
cluster_umount a
verify v1/old v1/cached
servers_stop 1
done_testing
