#!/bin/bash
# One server has an outdated key: health names it, and evicted files are read through the others.
# The only server with a valid key must not stop.
# lane: long
# parallel: yes
# timeout: 900
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"
. "$T_TOP/selftests/lib/servers.sh"

SERVER_SIZE=256M SERVER_LINES="lease_ms = 2000"
servers_begin
tier_store
set_key() { # SERVER SECRET
	printf '[default]\naws_access_key_id = %s\naws_secret_access_key = %s\n' \
		"$AWS_ACCESS_KEY_ID" "$2" >key
	mv key "key$1"
}
servers_three
servers_stop
for i in 1 2 3; do
	set_key $i "$AWS_SECRET_ACCESS_KEY"
	tier_configure "$i.conf" "credentials_file = $T_DIR/key$i"
	server_start $i
done
try "the servers return with the S3 tier" wait_for 60 servers_up
cluster_mount a
# The inode number selects the server that reads, so it takes several files to involve each.
verify_all() {
	local i
	for i in {1..16}; do tier_verify "a/file$i" 1 || return; done
}
for i in {1..16}; do tier_write "a/file$i" 1; done

tier_write a/refused 1
tier evict a/refused >/dev/null
tier_expect "a file leaves flash" 'not s["evicting_bytes"]'
tier_remount a
s3_fault error verb=GET key=blobs/ status=403 code=InvalidObjectState
fails "a refused GET fails a read" "Input/output error" dd if=a/refused of=/dev/null iflag=direct bs=4k count=1
tier_expect_health "health names the refusal" "reads of evicted data fail: the object is archived"
s3_fault_clear
try "the read works afterwards" tier_verify a/refused 1

for i in 1 2 3; do
	tier_expect_health "the cluster is healthy" "health +healthy"
	try "the files are evicted" tier evict a
	set_key $i outdated
	tier_expect_health "health reports the key of server $i" \
		"degraded.*(127.0.0.1:951$i.*cannot use S3|S3 is unavailable): the secret key is wrong"
	tier_remount a
	try "every file is readable" verify_all
	tier_remount a
	try "also when it is worth promoting" verify_all
	set_key $i "$AWS_SECRET_ACCESS_KEY"
done

tier_expect_health "the cluster is healthy" "health +healthy"
leader=$(servers_leader) follower=$((leader % 3 + 1))
stop_answer_is() { [[ $(claudefs node ok-to-stop "$1" 127.0.0.1:9511 2>&1) =~ $2 ]]; } # SERVER REGEX
for only in "$leader" "$follower"; do
	for i in 1 2 3; do [ $i = "$only" ] || set_key $i outdated; done
	try "server $only must not stop while only its key works" \
		wait_for 40 stop_answer_is "$only" "no other server has working access to S3"
	try "another server may" wait_for 40 stop_answer_is $((only % 3 + 1)) "can be stopped"
	for i in 1 2 3; do set_key $i "$AWS_SECRET_ACCESS_KEY"; done
	tier_expect_health "the keys are corrected" "health +healthy"
done

s3_fault hang key=owner
servers_stop $follower
server_start $follower
tier_expect_health "access that is not verified is reported" "127.0.0.1:951$follower.*S3 is not verified"
s3_fault_clear
s3_fault error verb=PUT key=probe/ status=403 code=AccessDenied
tier_expect_health "so is a follower that could not upload" "degraded.*cannot use S3.*lack permission"
s3_fault_clear
tier_expect_health "until it can" "health +healthy"

set_mode() { # SERVER MODE
	servers_stop "$1"
	tier_configure "$1.conf" "credentials_file = $T_DIR/key$1" "mode = $2"
	server_start "$1"
	try "server $1 returns in $2 mode" wait_for 60 servers_up
}
try "a recovery point is made" tier flush a
set_mode 1 tiered
set_mode 2 tiered
servers_stop 3
try "a server in tiered mode leads" wait_for 60 servers_led
server_start 3
try "the server in cache mode returns" wait_for 60 servers_up
tier_expect_health "differing modes are reported" "mode is tiered, but 127.0.0.1:9513 has cache"
is "$(tier_value 's["recovery_point"] is not None')" True "the recovery points are kept"
set_mode 3 tiered
try "until all servers are tiered" wait_for 120 s3_has_none fs/points/
cluster_umount a
servers_stop
cluster_end
done_testing
