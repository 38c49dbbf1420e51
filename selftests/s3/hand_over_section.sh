#!/bin/bash
# A server without an [s3] section is elected, and hands the lead to one that has it, both
# before the first upload and after it.
# lane: long
# parallel: idle
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"

MEMBERS=$'members = 1@127.0.0.1:9511 2@127.0.0.1:9512 3@127.0.0.1:9513\ncopies = 2'
terms_of() { grep -c ' leading shard 0 in term' "claudefsd$1.log"; } # SERVER
has_led_again() { [ "$(terms_of 3)" -gt "$terms" ]; }
elect_third() { # NAME; server 1 misses an entry, so only server 3 can win without server 2
	terms=$(terms_of 3)
	servers_stop 1
	mkdir "a/$1"
	stop_pid "$(cluster_pid server2)"
	server_start 1
	try "server 3 is elected" wait_for 60 has_led_again
	server_start 2
}
uploads() { # NAME
	tier_write "a/$1" 1
	try "the $1 file is uploaded" wait_for 90 tier flush a
	try "because another server leads" test "$(servers_leader)" != 3
}

s3_start fake
SERVER_SIZE=256M CLUSTER_ADDR=127.0.0.1:9511,127.0.0.1:9512,127.0.0.1:9513
servers_begin
for i in 1 2 3; do server_make $i "$MEMBERS"; done
try "the cluster forms" wait_for 60 servers_up
servers_stop 3
try "another server leads" wait_for 60 servers_led
server_start 3
try "server 3 returns" wait_for 60 servers_up
cluster_mount a

for i in 1 2; do tier_configure $i.conf; done
elect_third before_any_upload
uploads first
elect_third with_data_in_s3
uploads second
tier_expect_health "health names the server" '9513[^!]*has no \[s3\] section'
cluster_umount a
servers_stop
done_testing
