# shellcheck shell=bash
# shard_client.sh - a mount's view of shards. Source it after cluster.sh.

shard_of() { # PATH: see include/claudefs/st_ino.h. Released mounts report the shard itself
	local ino
	ino=$(stat -c %i "$1")
	echo $((ino >> 52 == 1 && (ino >> 46 & 63) > 1 ? ino >> 46 & 63 : ino >> 52 & 63))
}
mount_value() { # MOUNT EXPRESSION: of its status `m`, and `s`, its sessions by shard
	claudefs status --json "$T_DIR/$1" | python3 -c "import json, sys
m = json.load(sys.stdin)
s = {row['shard']: row for row in m['shards']}
print($2)"
}
mount_shows() { [ "$(mount_value "$1" "$2")" = "$3" ]; } # MOUNT EXPRESSION VALUE
add_shards() { # COUNT
	local i
	for ((i = 1; i <= $1; i++)); do try "a shard is added" claudefs shard add "$CLUSTER_ADDR" || exit; done
}
volume_on() { try "$2 is made on shard $1" claudefs volume create --shard "$1" "$2" || exit; } # SHARD DIR
bounded() { timeout -s KILL "$(slow 60)" "$@"; } # COMMAND...: a hang is a failure
