# lib.sh: starts the counting bucket for a part of the benchmark `tier`.
# shellcheck shell=bash
. "$T_TOP/tools/bench/harness/part.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"

sized() { if [ "$QUICK" ]; then echo "$2"; else echo "$1"; fi; } # FULL QUICK
defaults=("blob_size = 64M" "upload_seconds = 30")
workload() { # NAME PATH ARGUMENT...
	[ "$1" != write ] || user_dir "$2"
	user_python tools/bench/tier.d/workloads.py "$1" "$T_DIR/$2" "${@:3}"
}
add_latency() { s3_fault latency ms=50; }

one_server() { # FLASH [S3-LINE...]: with the mount `a`
	cluster_start "$1"
	tier_restart "${@:2}" "${defaults[@]}"
	cluster_mount a
}
evict_all() { # then `a` has empty caches
	tier evict a || exit 1
	wait_for 120 tier_holds 's["evicting_bytes"] == 0' || exit 1
	tier_remount a
}

s3_start fake
add_latency
