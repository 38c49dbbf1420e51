# lib.sh: what the parts of python_targets.sh share.
# shellcheck shell=bash
# shellcheck source=tools/bench/cluster.d/lib.sh
. "$T_TOP/tools/bench/cluster.d/lib.sh"
# shellcheck source=selftests/lib/python.sh
. "$T_TOP/selftests/lib/python.sh"

python_use test
python_install
export URL=claudefs://$CLUSTER_ADDR GLOO_SOCKET_IFNAME=lo
LOCAL_FS=$(findmnt -nfo FSTYPE -T .) && export LOCAL_FS

workload() { "$python" "$T_TOP/tools/bench/python.d/$1.py" "${@:2}" || exit; } # NAME ARGUMENT...

rate_row() { # TEXT UNIT RATES BASELINE-RATES BOUND
	local rate base
	rate=$(median "$3") base=$(median "$4")
	row "$1: $rate to $base $2" "$rate" "$base" '>=' "$5"
}
