#!/bin/bash
# tier_targets.sh (`make bench-tier`): counts the S3 tier's requests and bytes against their targets,
# with the scripts in tier.d.
set -euo pipefail
cd "$(dirname "$0")/../.."
name=tier all=(epoch random readers upload point)
# shellcheck source=tools/bench/targets_lib.sh
. tools/bench/targets_lib.sh

usage() {
	cat <<-END
		usage: make bench-tier [ARGS="[--quick] PART..."]
		  epoch    the GETs for reading 10,000 evicted files of 16 KiB in order
		  random   the bytes fetched for 1,000 random reads of 4 KiB from an evicted file of 1 GiB
		  readers  256 readers of evicted files on six servers: errors, bytes, and each server's share
		  upload   the connections of one volume's upload, with 8 MiB/s for each
		  point    the bytes of a recovery point after 1,000 changes, with 100,000 and 1,000,000 files
		Default: all. Needs root. The bucket is the tests' own, with 50 ms of latency. --quick uses
		small sizes, and only shows that the parts run. A missed target does not affect the exit status.
	END
}

export QUICK=''
[ "${1-}" != --quick ] || { QUICK=1 && shift; }
choose_parts "$@"
run_parts isolated
