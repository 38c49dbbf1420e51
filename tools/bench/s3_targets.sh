#!/bin/bash
# s3_targets.sh (`make bench-s3`): measures the S3 tier against its targets, with the scripts in s3.d.
set -euo pipefail
cd "$(dirname "$0")/../.."
name=s3 all=(transfer small latency)
# shellcheck source=tools/bench/targets_lib.sh
. tools/bench/targets_lib.sh

usage() {
	cat <<-END
		usage: make bench-s3 [ARGS="PART..."]
		  transfer  upload and cold sequential read beside rclone, also with 30 ms of latency; memory
		  small     the PUTs that 100,000 files of 16 KiB take
		  latency   the p99 of creates during an upload, beside idle
		Default: all. Needs root, and installs radosgw and rclone. A missed target does not affect the
		exit status. Figures are medians of ROUNDS (3) rounds. MIB (1024) sets the size of the file.
	END
}
say() { echo "bench-s3: $*" >&2; }
die() { say "$@"; exit 1; }

choose_parts "$@"
scripts/s3-server.sh install
# shellcheck source=scripts/packages.sh
. scripts/packages.sh
command -v rclone >/dev/null || install_without_services rclone
run_parts isolated
