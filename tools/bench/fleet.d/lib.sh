# lib.sh: what the parts of fleet_targets.sh share.
# shellcheck shell=bash
# shellcheck source=tools/bench/cluster.d/lib.sh
. "$T_TOP/tools/bench/cluster.d/lib.sh"
# shellcheck source=selftests/lib/crowd.sh
. "$T_TOP/selftests/lib/crowd.sh"
PATH=$T_BIN:$PATH
set -o pipefail

cpu_ms() { awk -v hz="$(getconf CLK_TCK)" '{ print int(($14 + $15) * 1000 / hz) }' "/proc/$1/stat"; } # PID
