# shellcheck shell=bash
# slow_disk.sh: targets for servers.sh whose latency a case can change. See lib/programs/slow_disk.c.
slow_disks=()

slow_disk_format() { # SERVER
	local image=$T_DIR/$1.img
	"$T_BIN/claudefs" format --size "${SERVER_SIZE:-2G}" --cluster "$SERVERS_UUID" --target-id "$1" \
		"$image.real" >"$T_DIR/format.log" 2>&1 || { not_ok "format" "$(cat "$T_DIR/format.log")"; exit 1; }
	touch "$image" "$T_DIR/$1.delay"
	"$T_PROGS/slow_disk" "$image.real" "$T_DIR/$1.delay" "$image" >"$T_DIR/disk$1.log" 2>&1 &
	slow_disks+=($!)
	wait_for 10 test -s "$image" || { not_ok "the drive mounts" "$(cat "$T_DIR/disk$1.log")"; exit 1; }
}
slow_disk_unplug() {
	local pid
	for pid in "${slow_disks[@]}"; do stop_pid "$pid"; done
}
slow_disk_delay() { truncate -s "$2" "$T_DIR/$1.delay"; } # SERVER MS
slow_disk_break() { chmod 0 "$T_DIR/$1.delay"; } # SERVER
slow_disk_fail_writes() { chmod 400 "$T_DIR/$1.delay"; } # SERVER
slow_disk_hang_writes() { chmod 700 "$T_DIR/$1.delay" && slow_disk_delay "$1" 3600000; } # SERVER
slow_disk_repair() { chmod 600 "$T_DIR/$1.delay" && slow_disk_delay "$1" 0; } # SERVER
