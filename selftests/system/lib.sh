# lib.sh: what the cases of the system search share. Source it after tap.sh.
# shellcheck shell=bash
. "$T_TOP/selftests/lib/kernel.sh"

[ "$T_ISOLATED" = net ] || skip_all "this needs network namespaces"
system_lacks=()
kernel_has fuse-resend || system_lacks+=(persist takeover)
[ -w /dev/net/tun ] || system_lacks+=(latency)
[ -e "${T_BIN%/bin}/lib/ganesha/libfsalclaudefs.so" ] || system_lacks+=(gateway gateway_locks)
[ -x "$T_BIN/claudefs-csi" ] || system_lacks+=(pod)
[ ${#system_lacks[@]} = 0 ] || skip "this machine or build lacks them" "${system_lacks[*]}"

system_search() { # OPTION...
	PYTHONPATH=$T_TOP/selftests/lib tap_from python3 -B "$T_TOP/selftests/system/main.py" "$@" \
		${system_lacks[0]:+--without "${system_lacks[@]}"}
}
