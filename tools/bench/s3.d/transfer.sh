#!/bin/bash
# transfer.sh: ClaudeFS and rclone take turns. Both read the data to upload from the disk. rclone
# uploads it as objects of 64 MiB, and reads them back in the faster of two ways.
. "$T_TOP/tools/bench/s3.d/lib.sh"

rate() { # FILE COMMAND...: appends MiB/s
	local start=$EPOCHREALTIME
	"${@:2}" >/dev/null || exit 1
	awk -v mib="$MIB" -v a="$start" -v b="$EPOCHREALTIME" 'BEGIN { print mib / (b - a) }' >>"$1"
}
peer() {
	env -u AWS_CA_BUNDLE rclone --config /dev/null --s3-provider Ceph --s3-env-auth \
		--s3-endpoint "$S3_ENDPOINT" --s3-no-check-bucket "$@"
}
uncache() { for file in parts/*; do dd if="$file" iflag=nocache count=0 status=none; done; }

one_round() {
	uncache
	rate "peer.up.$1" peer copy parts ":s3:$S3_BUCKET/peer"
	rate "peer.cat.$1" peer cat ":s3:$S3_BUCKET/peer"
	rate "peer.copy.$1" peer copy ":s3:$S3_BUCKET/peer" memory
	rm memory/*
	peer delete ":s3:$S3_BUCKET/peer" || exit 1

	cat parts/* >a/file && sync a/file && uncache || exit 1
	rate "ours.up.$1" tier flush a
	tier evict a/file || exit 1
	wait_for 60 tier_holds "s['evicted_bytes'] == $MIB * M" || exit 1
	tier_remount a
	rate "ours.read.$1" read_whole a/file
	rm a/file
	wait_for 120 tier_holds "s['blobs']['count'] == 0" || exit 1
}

report() { # MS
	local best
	best=$( (median "peer.cat.$1" && median "peer.copy.$1") | sort -n | tail -n 1)
	row "upload, +$1 ms: $(median "ours.up.$1") MiB/s, rclone $(median "peer.up.$1")" \
		"$(median "ours.up.$1")" "$(median "peer.up.$1")" '>=' 0.9
	row "cold read, +$1 ms: $(median "ours.read.$1") MiB/s, rclone cat $(median "peer.cat.$1"), copy $(median "peer.copy.$1")" \
		"$(median "ours.read.$1")" "$best" '>=' 0.9
}
server_mib() { awk -v key="$1:" '$1 == key { print int($2 / 1024) }' "/proc/$(cluster_pid server)/status"; }

mkdir parts memory
mount -t tmpfs -o "size=$((MIB + 64))M" tmpfs memory || exit 1
tier_bytes data $((MIB << 20)) | split -b 64M - parts/
sync parts/*
cluster_start "$((MIB * 4))M"
cluster_mount a
cat parts/* >a/file && sync a/file && tier_remount a && cat a/file >/dev/null && rm a/file || exit 1
without=$(server_mib VmHWM)

"$T_BIN/delay_relay" 9530 "${S3_ENDPOINT##*:}" 30 &
cleanup stop_pid $!
for ms in 0 30; do
	[ $ms = 0 ] || S3_ENDPOINT=http://127.0.0.1:9530
	hold_uploads
	for ((round = 0; round < ROUNDS; round++)); do one_round $ms; done
	report $ms
done
row "server's peak memory: $(server_mib VmHWM) MiB, $without without S3; rise to buffer_size" \
	$(($(server_mib VmHWM) - without)) 512 '<=' 1
finish
