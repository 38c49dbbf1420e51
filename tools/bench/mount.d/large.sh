#!/bin/bash
# large.sh: fio on one large file. The label `direct` is O_DIRECT on the disk below the others.
. "$T_TOP/tools/bench/mount.d/lib.sh"

# Unaligned buffers would be copied more slowly on some CPUs, by any file system.
job() { # LABEL PATTERN OPTION...: records the operations per second
	"${as_user[@]}" fio --name=job --filename="$T_DIR/$1/file" --size="${MIB}M" --rw="$2" \
		--mem_align=4096 --minimal "${@:3}" >out || exit 1
	awk -F';' '$1 == 3 { print $8 + $49 }' out >>"$1.$2"
}

measure() { # LABEL
	local random=(--bs=4k --runtime="$DURATION" --time_based=1)
	if [ "$1" = direct ]; then
		job direct write --bs=1M --direct=1
		job direct read --bs=1M --direct=1
	else
		job "$1" write --bs=1M --end_fsync=1
		remount claudefs
		evict_pages store.img disk.img
		job "$1" read --bs=1M
		job "$1" randread "${random[@]}" --invalidate=0
		job "$1" randwrite "${random[@]}" --end_fsync=1
	fi
	rm "$1/file"
}

user_dir direct
take_turns measure claudefs ext4 null direct
table "$MIB MiB, per second" claudefs ext4 null direct
table_row "write + fsync, MiB" write
table_row "cold read, MiB" read
table_row "cached 4 KiB random reads" randread
table_row "4 KiB random writes + fsync" randwrite
finish
