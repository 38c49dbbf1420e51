#!/bin/bash
# A target that is added to a full server takes what no longer fits the first one: writing goes on beyond the first one's size, up to
# what df says, under a mount that was there all the time; all of it is read back, also by a mount that has an old map.
# lane: ci
# parallel: yes
# timeout: 300
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_real || skip_all "this is about a server's own files"
cluster_start 256M
cluster_mount a
cluster_mount b
dd if=/dev/urandom of="$T_DIR/random" bs=1M count=8 2>/dev/null
fill() { # PREFIX: 8 MiB files until one fails; sets `filled` and `error`
	filled=0
	while [ "$filled" -lt 100 ]; do
		error=$(dd if="$T_DIR/random" of="$T_DIR/a/$1$filled" bs=1M conv=fsync 2>&1) || return 0
		filled=$((filled + 1))
	done
	return 1
}
intact() { # MOUNT PREFIX COUNT
	local i
	for ((i = 0; i < $3; i++)); do
		cmp "$T_DIR/random" "$T_DIR/$1/$2$i" || return 1
	done
}
free_mib() { echo $(($(stat -f -c '%a * %S' "$T_DIR/a") >> 20)); }

fill first
first=$filled
like "$error" "No space left" "the first target is full, with $first files of 8 MiB"
rm -f "$T_DIR/a/first$first"
cluster_stop
cluster_format "$T_DIR/second.img" --size 512M
cluster_restart
has_room() { [ "$(free_mib)" -ge 300 ]; }
try "df counts the second one" wait_for 30 has_room
promised=$(free_mib)
fill second
second=$filled
diag "$first files fitted the first target, $second more the second; df had said $promised MiB"
[ "$second" -gt "$first" ] && ok "more is written than the first one holds" || not_ok "more is written than the first one holds" "$error"
[ $((second * 8)) -ge $((promised * 9 / 10)) ] && ok "and what df had said" || not_ok "and what df had said" "$((second * 8)) MiB"
like "$error" "No space left" "then that is full, too"
rm -f "$T_DIR/a/second$second"	# or unmounting tries for 30 s to save the rest of it, and says that it could not
try "what the first one had is intact" intact a first "$first"
try "another mount reads what is new" intact b second "$second"
cluster_umount a
cluster_stop
cluster_restart
cluster_mount a
try "all is there after another start" intact a second "$second"
is "$(grep -c 'joins the cluster map' "$T_DIR/claudefsd.log")" 1 "the target joined once"
cluster_end
# what was written for the files that did not fit is nobody's
"$T_BIN/claudefs" fsck --repair --config "$T_DIR/claudefsd.conf" >"$T_DIR/fsck" 2>&1
[ $? -le 1 ] && ok "fsck" || not_ok "fsck" "$(cat "$T_DIR/fsck")"
done_testing
