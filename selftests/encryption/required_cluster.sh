#!/bin/bash
# A cluster that requires encryption admits no node that could store plain data. An imitated sysfs
# calls the case's own file system LUKS2, and a tmpfs is the plain drive.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/encryption/lib.sh"

REQUIRED='encryption = required' REFUSAL='may store plain data, which the cluster forbids'
require() { cfs cluster enable encryption "$NODES_ADDR"; }
requires() { [ "$(health_value 1 'h["encryption"]["required"]')" = "$1" ]; }
warns() { [[ $(health 1) = *"nodes that may store plain data"*": 1, such as"* ]]; }
is_refused() { # WHAT SERVER
	fails "$1" "$REFUSAL" timeout "$(slow 60)" "$T_BIN/claudefsd" --config "$2.conf"
}
restart() { # SERVER SED-SCRIPT
	servers_stop "$1"
	sed -i "$2" "$1.conf"
	server_start "$1"
}
join() { # SERVER STATE-DIRECTORY TARGET [OPTION...]
	cfs cluster join --config "$1.conf" --listen "127.0.0.1:951$1" --state-dir "$2" --size 256M "${@:4}" "$NODES_ADDR" "$3"
}
forget() { rm -r "${SERVERS[@]/%/.conf}" "${SERVERS[@]/%/.img}" state? && SERVERS=(); }

imitate_luks
mkdir plain
mount -t tmpfs plain plain
cleanup umount -l "$T_DIR/plain"
SERVER_SIZE=256M

# ---- an existing cluster ----
servers_begin
server_make 1 '' ''
health_expect healthy 0 1
restart 1 "/^\[server\]/a $REQUIRED"
health_expect healthy 0 1
nodes_add_storage 2
try "one server's setting binds no other" requires False
try "but health warns" wait_for 30 warns
fails "the requirement waits for every node" "node 2 .* lacks $REQUIRED" require
restart 2 "/^\[server\]/a $REQUIRED"
try "then it is enabled" wait_for 60 require
like "$(health 1)" 'state directories; required' "health shows it"
servers_stop 2
sed -i "/$REQUIRED/d" 2.conf
is_refused "a storage node that loses the setting is refused" 2
servers_stop 1
sed -i "/$REQUIRED/d" 1.conf
is_refused "so is the only metadata server" 1
forget

# ---- a new cluster ----
create_keys key
try "the first server is set up" cfs cluster init --config 1.conf --no-tls --listen 127.0.0.1:9511 --state-dir state1 \
	--members 127.0.0.1:9511,127.0.0.1:9512,127.0.0.1:9513 --size 256M 1.img
sed -i "/^\[server\]/a $REQUIRED" 1.conf
set_key key 1.conf
SERVERS=(1)
server_start 1
wait_for 30 server_status 1 1 >/dev/null
for i in 2 3; do
	like "$(join $i state$i $i.img)" "lacks the cluster's key" "founder $i is told of the key file"
	SERVERS+=("$i")
	server_start $i
done
health_expect healthy 0 1
try "a cluster that is founded with the setting requires it" requires True

fails "join names everything that is plain" \
	'state directory plain/state is not on LUKS2.*target plain/4.img is not on LUKS2' join 4 plain/state plain/4.img
is "$(echo plain/* 4.*)" 'plain/* 4.*' "it has written nothing"
try "it accepts encrypted drives" join 4 state4 4.img --storage
SERVERS+=(4)
server_start 4
try "that node is added" wait_for 60 node add 127.0.0.1:9514

try "another metadata server is set up" join 5 state5 5.img
sed -i "/$REQUIRED/d" 5.conf
is_refused "it is refused without the setting" 5

CLUSTER_ADDR=$NODES_ADDR cluster_mount a
write_markers a
cluster_umount a
servers_stop 3
rm -r 3.img state3
cfs format --size 256M --cluster "$(server_status 1 's["node"]["cluster"]')" --target-id 32 3.img >/dev/null
sed -i "/$REQUIRED/d; s|^state_dir.*|state_dir = $T_DIR/plain/state|" 3.conf
is_refused "so is a voter that returns with new, plain drives" 3
fails "they have received nothing" '' shows_marker plain 3.img
servers_stop 1 2 4
done_testing
