#!/bin/bash
# shards_targets.sh (`make bench-shards`): measures metadata shards against their targets, with the
# scripts in shards.d.
set -euo pipefail
cd "$(dirname "$0")/../.."
name=shards all=(single cpu limited simulated idle)
# shellcheck source=tools/bench/targets_lib.sh
. tools/bench/targets_lib.sh

usage() {
	cat <<-END
		usage: make bench-shards [ARGS="PART..."]
		  single     metadata operations on one shard, beside the earlier programs in BASE_BIN
		  cpu        server CPU time per create with 8 shards, beside one
		  limited    creates on 4 shards beside one, each metadata thread held to a fifth of a core
		  simulated  64 shards and 1,000 clients in virtual time; the state of 100,000 volumes
		  idle       CPU time and memory of an idle shard on three servers
		Default: all. Rates are medians of ROUNDS (3) rounds. Needs root, and the cpu cgroup controller.
		A missed target does not affect the exit status.
	END
}

choose_parts "$@"
if [[ " ${parts[*]} " = *" single "* ]]; then
	[ -x "${BASE_BIN-}/claudefsd" ] ||
		{ echo "bench-shards: single needs BASE_BIN, the directory of the earlier programs" >&2; exit 2; }
	BASE_BIN=$(realpath "$BASE_BIN")
fi
run_parts isolated
