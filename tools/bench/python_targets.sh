#!/bin/bash
# python_targets.sh (`make bench-python`): measures the Python package against its targets, with the
# scripts in python.d.
set -euo pipefail
cd "$(dirname "$0")/../.."
name=python all=(epoch checkpoint stream small_writes)
# shellcheck source=tools/bench/targets_lib.sh
. tools/bench/targets_lib.sh

usage() {
	cat <<-END
		usage: make bench-python [ARGS="PART..."]
		  epoch       a cold, shuffled DataLoader epoch over FILES (50000) files of 100 KiB, with WORKERS (2)
		              and batches of BATCH (256); beside a mount, the local file system and MooseFS
		  checkpoint  a durable save and a cold load of MIB (2048) MiB by RANKS (2) ranks; beside PyTorch's
		              own writer and reader on the local file system
		  stream      a cold read of MIB MiB through fsspec in blocks of 4 MiB; beside claudefs_read()
		  small_writes  the CPU time of 50-byte writes; beside Python's buffered ones on a mount
		Default: all. Needs root and micromamba, and drops the machine's page cache. MooseFS is left out
		unless it is installed. Rates are medians of ROUNDS (3) rounds.
		A missed target does not affect the exit status.
	END
}

choose_parts "$@"
export FILES=${FILES:-50000} WORKERS=${WORKERS:-2} BATCH=${BATCH:-256} MIB=${MIB:-2048} RANKS=${RANKS:-2}
for size in FILES WORKERS BATCH MIB RANKS ROUNDS; do
	[[ ${!size} =~ ^[1-9][0-9]{0,8}$ ]] || { echo "bench-python: $size must be a positive number" >&2; exit 2; }
done
scripts/python-env.sh test
run_parts isolated
