#!/bin/bash
# Replicated and erasure-coded data that only a snapshot, a clone or the trash has survives eviction
# to S3 and `claudefs s3 restore`, and its blobs are deleted with it.
# lane: long
# parallel: yes
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"
. "$T_TOP/selftests/lib/kept.sh"

SERVER_SIZE=256M
servers_begin
s3_start fake
section=$(tier_section "checkpoint_seconds = 2")
CLUSTER_ADDR=127.0.0.1:9511,127.0.0.1:9512,127.0.0.1:9513
for i in 1 2 3; do
	server_make $i "members = 1@127.0.0.1:9511 2@127.0.0.1:9512 3@127.0.0.1:9513
copies = 2$section" "lease_ms = 2000"
done
try "three servers start" wait_for 60 servers_up
try "erasure coding is enabled" claudefs cluster enable erasure 127.0.0.1:9511
cluster_mount a
mkdir a/probe
try "the mount knows the layout" wait_for 60 claudefs layout set a/probe 2+1
try "a snapshot, a clone and the trash keep data" kept_make 2+1

try "the snapshot is evicted" tier evict a/snapshot/.snap/one
tier_expect "its data is only in S3" "s['evicted_bytes'] >= 14 * M"
try "newer data fills the flash" tier_write a/filler 500
try "and is evicted" tier evict a/filler
tier_expect "the clone and the trash have left the flash" "s['evicted_bytes'] >= 542 * M"
rm a/filler
kept_verify "after eviction"

try "a recovery point is made" tier flush a
cluster_umount a
for i in 1 2 3; do
	cluster_kill9 server$i
	rm -r $i.img state$i
done
printf '[server]\nlisten = 127.0.0.1:9514\nstate_dir = %s\n[target.0]\npath = %s\n%s\n' \
	"$T_DIR/state4" "$T_DIR/4.img" "$section" >4.conf
try "one server is restored from the bucket" tier restore --config 4.conf --size 512M --take-over --no-owner-check
try "fsck after the restore" server_fsck 4
SERVERS=(4) CLUSTER_ADDR=127.0.0.1:9514
server_start 4
try "it starts" wait_for 30 servers_led
kept_verify "after the restore"

cluster_mount a
try "everything is deleted" kept_delete
kept_expect_none
try "all blobs are deleted" wait_for 240 tier_holds "s['blobs']['count'] == 0"
is "$(tier_blobs)" "" "the bucket agrees"
cluster_umount a
servers_stop
try "fsck" server_fsck 4
cluster_end
done_testing
