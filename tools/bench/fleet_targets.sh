#!/bin/bash
# fleet_targets.sh (`make bench-fleet`): measures many clients and large servers against their
# targets, with the scripts in fleet.d.
set -euo pipefail
cd "$(dirname "$0")/../.."
name=fleet all=(mounts sessions leases neighbours drives placement)
# shellcheck source=tools/bench/targets_lib.sh
. tools/bench/targets_lib.sh

usage() {
	cat <<-END
		usage: make bench-fleet [ARGS="PART..."]
		  mounts      the connections of MOUNTS (200) mounts, after a burst of 64 threads each
		  sessions    SESSIONS (10000) idle TLS sessions with 100 leases each, and a failover under them
		  leases      CACHERS (20) mounts that together cache three times a scaled-down lease table
		  neighbours  a quiet client beside one that floods and one that is dead
		  drives      the start of a full 61 TB drive, and writes to one of 122 TB (simulated devices)
		  placement   balance and rebuild of 200 servers with 24 drives (simulated)
		Default: all. Needs root. A missed target does not affect the exit status.
	END
}

choose_parts "$@"
export MOUNTS=${MOUNTS:-200} SESSIONS=${SESSIONS:-10000} CACHERS=${CACHERS:-20}
for size in MOUNTS SESSIONS CACHERS; do
	[[ ${!size} =~ ^[1-9][0-9]{0,4}$ ]] || { echo "bench-fleet: $size must be a positive number" >&2; exit 2; }
done
run_parts isolated
