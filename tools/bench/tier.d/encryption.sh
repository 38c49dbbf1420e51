#!/bin/bash
# encryption.sh: the rates of uploads and cold reads, with and without a key file.
. "$T_TOP/tools/bench/tier.d/lib.sh"

mib=$(sized 512 32)
record() { # FILE COMMAND...
	local us
	us=$(elapsed_us "${@:2}") && echo $((mib * 1000000 / us)) >>"$1"
}
# Each turn has a new cluster. In tiered mode nothing is uploaded before the flush.
measure() { # encrypted|plain
	cluster_start 2G
	[ "$1" = plain ] || sed -i "/^\[server\]/a key_file = $T_DIR/key" claudefsd.conf
	tier_restart "mode = tiered" "${defaults[@]}"
	cluster_mount a
	tier_write a/large "$mib" && record "$1.upload" tier flush a || return
	evict_all
	record "$1.read" read_whole a/large || return
	cluster_umount a
	cluster_stop
	rm -r s3/objects/* state store.img
}

s3_fault_clear # latency would hide the cipher's cost
"$T_BIN/claudefs" key create key || exit 1
take_turns measure encrypted plain
rate_row "upload, encrypted to plain" MiB/s {encrypted,plain}.upload 0.85
rate_row "cold read, encrypted to plain" MiB/s {encrypted,plain}.read 0.85
finish
