#!/bin/bash
# An ordinary user's programs change small files through two mounts in turn, while those files are
# packed and repacked, snapshots come and go, and servers are killed.
# lane: long
# parallel: yes
# timeout: 900
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/packing/lib.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/volume_commands.sh"

USER_ID=4711 ROUNDS=12
change() { as $USER_ID python3 - "$@" <"$T_TOP/selftests/packing/change.py"; } # SEED DIR...
packer() { server_status "$(servers_leader)" "s['pack']['$1']"; } # KEY
has_walked() { [ "$(packer walks)" -ge "$1" ]; } 2>/dev/null
restart_leader() {
	local leader
	leader=$(servers_leader)
	cluster_kill9 "server$leader"
	server_start "$leader"
}

[ "$(id -u)" = 0 ] || skip_all "needs root"
cd "$T_DIR" || exit 1
chmod 755 .
SERVER_SIZE=1G SERVER_LINES=$PACK_SOON$'\nlease_ms = 3000'
servers_begin
servers_three
cluster_mount a
cluster_mount b
claudefs volume create a/tree
claudefs volume pack a/tree 2>/dev/null
pack_populate model 3 80
cp -r model/. a/tree
chown -R $USER_ID:$USER_ID model a/tree

packed=0
for round in $(seq $ROUNDS); do
	pack_remount a
	pack_remount b
	wait_for 60 has_walked $(($(packer walks) + 6 + round % 5))
	packed=$((packed + $(packer files)))
	if ((round % 3 == 0)); then
		mkdir "a/tree/.snap/$round" && cp -a model "model$round"
		[ "$round" -lt 9 ] || rmdir a/tree/.snap/$((round - 6))
	fi
	change $((T_SEED + round)) model a/tree b/tree >changes.log 2>&1 &
	changer=$!
	((round % 4)) || restart_leader
	wait "$changer"
	is "$? $(<changes.log)" "0 " "round $round: the programs see what they wrote"
	wait_for 60 servers_up
done
try "files were packed meanwhile" test "$packed" -ge 240
pack_remount b
try "the tree is as expected" diff -r model b/tree
for round in 9 12; do try "and so is snapshot $round" diff -r model$round b/tree/.snap/$round; done
cluster_umount a
cluster_umount b
servers_stop
for server in 1 2 3; do try "fsck finds nothing wrong on server $server" server_fsck $server; done
cluster_end
done_testing
