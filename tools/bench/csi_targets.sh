#!/bin/bash
# csi_targets.sh (`make bench-csi`): measures the CSI driver against its targets, with csi.d.
set -euo pipefail
cd "$(dirname "$0")/../.."
name=csi all=(io publish memory)
# shellcheck source=tools/bench/targets_lib.sh
. tools/bench/targets_lib.sh

usage() {
	cat <<-END
		usage: make bench-csi [ARGS="PART..."]
		  io       fio on MIB (512) MiB in a pod, beside an equal mount on the host; ROUNDS (3) rounds
		  publish  publishing a staged volume with THOUSANDS (1000) thousand files, beside an empty one
		  memory   the memory of each of VOLUMES (50) mounted volumes
		Default: all. Needs root and micromamba. A missed target does not affect the exit status.
	END
}

choose_parts "$@"
export MIB=${MIB:-512} THOUSANDS=${THOUSANDS:-1000} VOLUMES=${VOLUMES:-50}
[[ "$MIB $THOUSANDS $VOLUMES $ROUNDS " =~ ^([1-9][0-9]{0,5}\ ){4}$ ]] ||
	{ echo "bench-csi: sizes must be positive numbers" >&2; exit 2; }
scripts/kubernetes.sh fetch
run_parts isolated
