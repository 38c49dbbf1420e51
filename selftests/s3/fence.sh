#!/bin/bash
# An older copy of a server leaves the bucket alone and says why, until an administrator lets it
# take over. The long form adds a copy that is not behind, and a bucket that is rolled back.
# lane: ci,long
# parallel: yes
# timeout: 900
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"

SERVER_SIZE=256M CLUSTER_ADDR=127.0.0.1:9511
servers_begin
tier_store
server_make 1 "$(tier_section)"
SERVERS+=(2)
sed 's/:9511/:9512/; s/state1/state2/; s|/1\.img|/2.img|' 1.conf >2.conf
on_copy() { TIER_SERVER=127.0.0.1:9512 "$@"; }
copy_disk() {
	rm -rf state2
	cp --sparse=always 1.img 2.img
}
changes() { tier_value 's["activity"]["requests"]["put"], s["activity"]["requests"]["delete"]'; }
stopped="degraded.*not the newest for the bucket.*claudefs s3 restore.*claudefs s3 take-over"

try "the server starts" wait_for 30 servers_led
cluster_mount a
tier_write a/old 1
try "a file is uploaded" tier flush a
cp --sparse=always 1.img old.img
tier_write a/new 1
try "another one after the disk was copied" tier evict a/new
try "and reaches a recovery point" tier flush a

for start in 1 2; do
	[ $start = 2 ] || cp --sparse=always old.img 2.img
	server_start 2
	on_copy tier_expect_health "start $start of the copy: health says why it stops" "$stopped"
	like "$(tier flush 127.0.0.1:9512 2>&1)" "not the newest" "and so does flush"
	like "$(tier take-over 127.0.0.1:9512 2>&1)" "nothing was changed.*--force" "a take-over needs --force"
	is "$(on_copy changes)" "0 0" "it neither writes nor deletes"
	servers_stop 2
done
tier_expect_health "the original is not disturbed" "health +healthy"
tier_remount a
try "and has its data" tier_verify a/new 1

if ! in_gate; then
	cluster_umount a
	servers_stop 1
	s3_ls fs/fence/ | while read -r key _; do s3_rm "$key"; done
	server_start 2
	on_copy tier_expect_health "the copy also stops if the writer stores no tokens" "$stopped"
	servers_stop 2
	server_start 1
	tier_expect_health "and the original resumes" "health +healthy"
	cluster_mount a

	try "nothing is pending" tier flush a
	copy_disk
	server_start 2
	tier_expect_health "a copy that is not behind stops the original" "$stopped"
	on_copy tier_expect_health "which stops the copy" "two copies of the cluster have run at once"
	is "$(on_copy tier_value 's["activity"]["deleted_blobs"] + s["activity"]["deleted_orphans"]')" 0 \
		"before it has deleted a blob"
	try "the original takes over" tier take-over --force a
	tier_expect_health "and is healthy" "health +healthy"
	on_copy tier_expect_health "the copy stays fenced" "$stopped"
	servers_stop 2

	tier_write a/deleted 1
	try "a file gets a blob" tier flush a
	mkdir backup
	s3_ls fs/ | while read -r key _; do s3_get "$key" >"backup/${key//\//%}"; done
	rm a/deleted
	tier_write a/later 1
	no_dead_blob() { touch a/old && tier flush a && tier_holds 's["blobs"]["dead"] == 0'; }
	try "which is deleted after the bucket's backup" wait_for 90 no_dead_blob
	cluster_umount a
	servers_stop 1
	s3_ls fs/ | while read -r key _; do s3_rm "$key"; done
	for file in backup/*; do key=${file#*/} && s3_put "${key//%//}" "$file"; done
	server_start 1
	tier_expect_health "a bucket that is rolled back is noticed" "$stopped"
	try "the cluster takes it over" tier take-over --force "$CLUSTER_ADDR"
	cluster_mount a
	try "what it lacked is uploaded again" tier evict a
	tier_remount a
	try "and intact" tier_verify a/later 1
fi

cluster_umount a
servers_stop 1
cp --sparse=always old.img 2.img
rm -r state2
server_start 2
CLUSTER_ADDR=127.0.0.1:9512
tier_expect_health "a deliberate rollback stops too" "$stopped"
try "until it takes over" tier take-over --force "$CLUSTER_ADDR"
tier_expect "the newer blobs are in quarantine" 's["audit"]["quarantined_blobs"] > 0'
cluster_mount a
tier_write a/after 1
try "uploads work again" tier flush a
if ! in_gate; then
	tier_expect "the quarantine ends" \
		's["audit"]["quarantined_blobs"] == 0 < s["activity"]["deleted_orphans"]'
fi
server_start 1
TIER_SERVER=127.0.0.1:9511 tier_expect_health "now the other one is fenced" "$stopped"
cluster_umount a
servers_stop
cluster_end
done_testing
