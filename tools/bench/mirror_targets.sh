#!/bin/bash
# mirror_targets.sh (`make bench-mirror`): measures mirroring against its targets, with the scripts
# in mirror.d.
set -euo pipefail
cd "$(dirname "$0")/../.."
name=mirror all=(large small changes rename foreground)
# shellcheck source=tools/bench/targets_lib.sh
. tools/bench/targets_lib.sh

usage() {
	cat <<-END
		usage: make bench-mirror [ARGS="PART..."]
		  large       the first copy of MIB (2048) MiB of random data, beside iperf3
		  small       the first copy of FILES (100000) files of 1 to 16 KiB, beside rsync
		  changes     100 changes among TREE_FILES (1000000), beside SMALL_FILES (10000) and rsync
		  rename      the traffic for renaming a tree of RENAME_MIB (1024) MiB
		  foreground  writing WRITE_MIB (256) MiB during a round of MIB, beside a paused mirror
		Default: all. The link has a round trip of RTT_MS (50) and carries MBITS (1000). Needs root.
		Short measurements are medians of ROUNDS (3). A missed target does not affect the exit status.
	END
}

choose_parts "$@"
for default in MIB=2048 FILES=100000 TREE_FILES=1000000 SMALL_FILES=10000 RENAME_MIB=1024 \
	WRITE_MIB=256 RTT_MS=50 MBITS=1000 ROUNDS=3; do
	size=${default%=*}
	export "$size=${!size:-${default#*=}}"
	[[ ${!size} =~ ^[1-9][0-9]{0,8}$ ]] || { echo "bench-mirror: $size must be a positive number" >&2; exit 2; }
done
run_parts isolated
