#!/bin/bash
# One file used by two and by four mounts at the same time: selftests/lib/programs/sharedfile.c. And writes did go through.
# lane: ci,long
# parallel: yes
# timeout: 500
# tiers: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

through() { # MOUNT: writes that went through there
	"$T_BIN/claudefs" status --json "$T_DIR/$1" | grep -o '"writes_through": *[0-9]*' | grep -o '[0-9]*$'
}

gates=() rounds=${T_RACE_ROUNDS-$(by_lane 40 260)}
[ ! -d /sys/module/claudefs_gate ] || { cluster_tier_has passthrough && gates=(--gates); }
cluster_start
for m in a b c d; do cluster_mount "$m"; done
in_gate || tap_from "$T_PROGS/sharedfile" "${gates[@]}" --procs 4 --rounds "$rounds" "$T_DIR/a" "$T_DIR/b"
tap_from "$T_PROGS/sharedfile" "${gates[@]}" --procs 8 --rounds "$rounds" "$T_DIR/a" "$T_DIR/b" "$T_DIR/c" "$T_DIR/d"
if cluster_real; then
	enough=$((${T_SLOW:-1} > 1 ? 10 : 100))
	for m in a b c d; do
		n=$(through "$m")
		if [ "${gates[*]}" ]; then # a file with a gate goes to and fro instead, while that works
			diag "mount $m wrote through: ${n:-no} times"
		elif [ "${n:-0}" -ge $enough ]; then
			ok "mount $m wrote through: $n times"
		else
			not_ok "mount $m wrote through" "${n:-no} times"
		fi
	done
fi
cluster_end
done_testing
