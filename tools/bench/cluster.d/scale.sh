#!/bin/bash
# scale.sh: fills one server, the first and last tenth through a mount, and measures create and
# lookup rates after each of these. Lookups come from a new mount, in random order.
. "$T_TOP/tools/bench/harness/part.sh"

on_new_mount() { # LABEL DIRECTORY PHASES FILES [MOUNT-OPTION]
	cluster_mount a "cachesize=256M${5:+,$5}"
	rates "$1" "a/$2" "$3" -t 8 -n $(($4 / 8)) || exit 1
	cluster_umount a
}

add_tenth() { # LABEL
	on_new_mount setup "$1" mkdir,create $((FILES / 10)) nowsync
	on_new_mount "$1" "$1.probe" mkdir,create $((FILES / 100))
	on_new_mount "$1" "$1" statcold $((FILES / 10))
}

((FILES >= 1000)) || die "FILES must be at least 1000"
ulimit -n "$(ulimit -Hn)"
cluster_start 64G
before=$(memory_kib server RssAnon) holders=()
for ((left = CLIENTS; left > 0; left -= 16)); do
	mkdir "held$left"
	sessionbench "$T_BIN/../lib/libclaudefs.so.1" "$CLUSTER_ADDR" "$T_DIR/held$left" \
		$((left < 16 ? left : 16)) >"held$left.log" &
	holders+=($!)
	wait_for 60 grep -q ready "held$left.log" || exit 1
done
row "server memory per idle client with $CLIENTS, MiB" \
	$(($(memory_kib server RssAnon) - before)) $((1024 * CLIENTS)) '<=' 1
kill "${holders[@]}"
wait "${holders[@]}"

add_tenth first
populate "$CLUSTER_ADDR" middle $((FILES * 8 / 10)) || exit 1
add_tenth last
rate_row "create at $FILES files, to a tenth" op/s last.create first.create 0.7
rate_row "lookup, likewise" op/s last.statcold first.statcold 0.7
cluster_kill9 server
restart_row "restart after kill -9 with $FILES files" '<=' 10
finish
