# shellcheck shell=bash
# tier.sh - helpers for cases of the S3 tier. Source it after cluster.sh and s3.sh.
#
# The gate runs them against the fake store, and the long lane against radosgw. A long case says
# "net: host" so that radosgw can be installed, and then starts over in a network of its own.
if [ "$T_ISOLATED" ] && [ "$T_ISOLATED" != net ]; then
	in_gate || s3_install || exit
	T_ISOLATED=net exec unshare --net "$0"
fi
[ -z "$T_ISOLATED" ] || ip link set lo up

tier_store() { if in_gate; then s3_start fake; else s3_start; fi; }
tier_section() { # [LINE...]: prints an [s3] section with small blobs and short delays
	printf '\n[s3]\n'
	printf '%s\n' "$@" "endpoint = $S3_ENDPOINT" "bucket = $S3_BUCKET" "region = $S3_REGION" \
		"prefix = fs" "blob_size = 16M" "upload_seconds = 1" | awk '!seen[$1]++'
}
tier_configure() { # CONFIGURATION [LINE...]: replaces its [s3] section, which comes last
	sed -i '/^\[s3\]$/,$d' "$1"
	tier_section "${@:2}" >>"$1"
}
tier_restart() { # [LINE...]: of the single server, with these settings
	cluster_stop
	tier_configure "$T_DIR/claudefsd.conf" "$@"
	cluster_restart
}
tier_start() { # FLASH [LINE...]: the store and one server
	tier_store
	cluster_start "$1"
	tier_restart "${@:2}"
}

tier() { "$T_BIN/claudefs" s3 "$@"; }
tier_spare() { # KEY of a manifest or a part: prints that of its second copy
	if [[ $1 = */points/* ]]; then echo "${1/points/state}-ffffffff"; else echo "${1%-*}-8${1##*-0}"; fi
}
tier_json() { # EXPRESSION COMMAND...: a Python expression over the JSON output `s`
	"${@:2}" --json | json_print s "$1"
}
tier_value() { tier_json "$1" tier status "${TIER_SERVER:-${CLUSTER_ADDR%%,*}}"; } # EXPRESSION
tier_where() { tier_json "$1" tier where "${@:2}"; } # EXPRESSION PATH...
tier_holds() { [ "$(tier_value "$1" 2>/dev/null)" = True ]; }
tier_expect() { # WHAT EXPRESSION: becomes true of the status
	if wait_for 90 tier_holds "$2"; then ok "$1"; else not_ok "$1" "$(tier_value s)"; fi
}
tier_health() { "$T_BIN/claudefs" health "${TIER_SERVER:-${CLUSTER_ADDR%%,*}}" || true; }
tier_health_says() { [[ $(tier_health) =~ $1 ]]; }
tier_health_lacks() { local report; report=$(tier_health); [[ $report = "health "* && ! $report =~ $1 ]]; }
tier_expect_health() { # WHAT REGEX
	if wait_for 90 tier_health_says "$2"; then ok "$1"; else not_ok "$1" "$(tier_health)"; fi
}
tier_blobs() (set -o pipefail && s3_ls fs/blobs/ | cut -d' ' -f1)

# The content of a file follows from its base name and size, so nothing is kept to compare with.
tier_bytes() { # NAME BYTES
	openssl enc -aes-128-ctr -K "$(md5sum <<<"${1##*/}" | cut -c1-32)" -iv "$(printf %032d 0)" \
		</dev/zero 2>/dev/null | head -c "$2"
}
tier_write() { # PATH MIB
	dd of="$1" bs=1M iflag=fullblock conv=fsync status=none < <(tier_bytes "$1" $(($2 << 20)))
}
tier_verify() { cmp "$1" <(tier_bytes "$1" $(($2 << 20))); } # PATH MIB
tier_remount() { # NAME [OPTS]: with empty caches
	cluster_umount "$1"
	cluster_mount "$@"
}

tier_reads() { python3 "$T_TOP/selftests/lib/tier_reads.py" "$@"; }
tier_evict() { # PATH...: until the flash copies are gone
	try "$* leaves flash" tier evict "$@"
	wait_for 60 tier_holds 'not s["evicting_bytes"]' || not_ok "the flash copies of $* go"
}
tier_at_most() { # WHAT LIMIT COUNT
	diag "$1: $3"
	try "$1: at most $2" test "$3" -gt 0 -a "$3" -le "$2"
}
# By the running servers of servers.sh, for reads and promotion. The proxy also counts the body of a
# GET that a server has given up before its first byte, as happens on a busy machine.
tier_fetched_bytes() {
	local i
	for i in "${SERVERS[@]}"; do
		server_status "$i" 'sum(s["s3_traffic"]["purposes"][p]["received_bytes"] for p in ("read", "promotion"))'
	done | awk '{sum += $1} END {printf "%.0f\n", sum}'
}
