#!/bin/bash
# `cluster recover` keeps the cluster's data key and its requirement of encryption, also on a
# survivor that has missed the change of the key.
# lane: long
# parallel: yes
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"
. "$T_TOP/selftests/encryption/lib.sh"

set_prefix() { sed -i "s/^prefix = .*/prefix = $2/" "$1.conf"; } # SERVER PREFIX
recover() { # SERVER PREFIX [OPTION]
	set_prefix "$1" "$2"
	cfs cluster recover --config "$1.conf" --yes "${@:3}"
}
start_on() { # PREFIX SERVER...
	local i
	for i in "${@:2}"; do set_prefix "$i" "$1" && server_start "$i"; done
	wait_for 60 servers_led
}

imitate_luks
create_keys key
s3_start fake
SERVER_SIZE=256M SERVER_LINES="key_file = $T_DIR/key"$'\nencryption = required'
nodes_three "copies = 3$(tier_section)"
cluster_mount a
tier_write a/file 1
try "a file is uploaded" wait_for 60 tier flush a
cluster_umount a
servers_stop
start_on fresh 1 2
try "two servers abandon the data key" wait_for 60 take_over --abandon-key
cluster_mount a
try "and upload the file again" wait_for 60 tier flush a
cluster_umount a
servers_stop 1 2

fails "a recovery refuses the abandoned prefix" 'another data key' recover 2 fs
set_key '' 2.conf
fails "and a server without key_file" 'encrypted with key' recover 2 fresh
set_key key 2.conf
sed -i '/^encryption/d' 2.conf
fails "or without the required setting" 'set encryption = required' recover 2 fresh
fails "also without the bucket" 'set encryption = required' recover 2 fresh --no-s3

owner=$(s3_get fresh/owner)
printf '%s\n' "$(</proc/sys/kernel/random/uuid)" "${owner#*$'\n'}" >object && s3_put fresh/owner object
fails "a survivor with the old key takes no other cluster's" 'another data key' recover 3 fresh
echo "$owner" >object && s3_put fresh/owner object
like "$(recover 3 fresh)" 'keeps that of the bucket.*Done' "but it gets its own cluster's new one"
CLUSTER_ADDR=127.0.0.1:9513
start_on last 3
is "$(server_status 3 's["encryption"]["required"]')" True "the requirement stays"
try "an empty prefix is taken over" wait_for 60 take_over
is "$(data_key_id last)" "$(data_key_id fresh)" "it has the key of the recovered blobs"
servers_stop 3
done_testing
