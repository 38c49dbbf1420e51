# lib.sh: what the parts of the benchmark `python` share.
# shellcheck shell=bash
. "$T_TOP/tools/bench/harness/part.sh"
. "$T_TOP/selftests/lib/python.sh"

python_use test
python_install
export USER_ID URL=claudefs://$CLUSTER_ADDR GLOO_SOCKET_IFNAME=lo
LOCAL_FS=$(findmnt -nfo FSTYPE -T .) && export LOCAL_FS

workload() { "$python" "$T_TOP/tools/bench/python.d/$1.py" "${@:2}" || exit; } # NAME ARGUMENT...
