# lib.sh: starts radosgw for a part of the benchmark `s3`.
# shellcheck shell=bash
. "$T_TOP/tools/bench/harness/part.sh"
. "$T_TOP/selftests/lib/tier.sh"

if [ "${STORE_IN_MEMORY-}" ]; then mkdir "$T_DIR/s3" && mount -t tmpfs tmpfs "$T_DIR/s3" || exit 1; fi
"$T_TOP/scripts/s3-server.sh" start "$T_DIR/s3" || exit 1
cleanup "$T_TOP/scripts/s3-server.sh" stop "$T_DIR/s3"
# shellcheck source=/dev/null
. "$T_DIR/s3/env"

defaults=("blob_size = 64M" "upload_seconds = 30")
# In tiered mode nothing is uploaded until a flush, which can therefore be timed.
hold_uploads() { tier_restart "mode = tiered" "${defaults[@]}"; }
