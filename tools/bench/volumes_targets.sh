#!/bin/bash
# volumes_targets.sh (`make bench-volumes`): measures snapshots, quotas and clones against their
# targets, with the scripts in volumes.d.
set -euo pipefail
cd "$(dirname "$0")/../.."
name=volumes all=(tree quota snapshots view frozen clone pause homes)
# shellcheck source=tools/bench/targets_lib.sh
. tools/bench/targets_lib.sh

usage() {
	cat <<-END
		usage: make bench-volumes [ARGS="PART..."]
		  tree       snapshot, du and rm -r of TREE_FILES (1000000) files, beside SMALL_FILES (1000)
		  quota      creates at depth 10 under a quota, beside the latest release's programs in BASE_BIN
		  snapshots  create, overwrite and read with SNAPSHOTS (100) snapshots, beside none
		  view       reading a snapshot, beside the live tree
		  frozen     epochs and import torch (of TORCH_ENV) on a mount of a snapshot, beside local files
		  clone      a clone of CLONE_FILES (100000) files, beside cp -a with nowsync
		  pause      the longest call of programs during a snapshot of DIRTY_MIB (1024) MiB of dirty data
		  homes      a schedule on HOMES (5000) homes with HOME_SNAPSHOTS (30) each, beside a tenth of them
		Default: all. Most parts also give the longest request of another client. Needs root.
		Rates are medians of ROUNDS (3) rounds with FILES (5000) files and one of MIB (256) MiB.
		A missed target does not affect the exit status.
	END
}

choose_parts "$@"
export TREE_FILES=${TREE_FILES:-1000000} SMALL_FILES=${SMALL_FILES:-1000} CLONE_FILES=${CLONE_FILES:-100000}
export SNAPSHOTS=${SNAPSHOTS:-100} FILES=${FILES:-5000} MIB=${MIB:-256} DIRTY_MIB=${DIRTY_MIB:-1024}
export HOMES=${HOMES:-5000} HOME_SNAPSHOTS=${HOME_SNAPSHOTS:-30}
for size in HOMES HOME_SNAPSHOTS TREE_FILES SMALL_FILES CLONE_FILES SNAPSHOTS FILES MIB DIRTY_MIB ROUNDS; do
	[[ ${!size} =~ ^[1-9][0-9]{0,8}$ ]] || { echo "bench-volumes: $size must be a positive number" >&2; exit 2; }
done
if [[ " ${parts[*]} " = *" quota "* ]]; then
	[ -x "${BASE_BIN-}/claudefsd" ] ||
		{ echo "bench-volumes: quota needs BASE_BIN, the directory of the latest release's programs" >&2; exit 2; }
	BASE_BIN=$(realpath "$BASE_BIN")
fi
run_parts isolated
