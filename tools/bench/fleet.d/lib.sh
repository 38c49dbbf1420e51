# lib.sh: what the parts of the benchmark `fleet` share.
# shellcheck shell=bash
. "$T_TOP/tools/bench/harness/part.sh"
. "$T_TOP/selftests/lib/crowd.sh"
set -o pipefail
