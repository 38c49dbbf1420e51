#!/bin/bash
# autofs and systemd mount ClaudeFS on first use, unmount it when it is idle, and mount it again.
# lane: vm
# timeout: 1200
# parallel: yes
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/vm.sh"
vm_need 7 autofs
say() { diag "$@"; }
die() { not_ok "$*" && exit 1; }
. "$T_TOP/scripts/packages.sh"
command -v systemctl >/dev/null || install_without_services systemd || exit

mkdir programs
strip -o programs/claudefs "$T_BIN/claudefs" && strip -o programs/claudefsd "$T_BIN/claudefsd"
vm_tap_steady --timeout 900 --share "$T_DIR/programs" --disk "$T_DIR/root,size=8G" -- \
	"$T_TOP/selftests/vm/guest/systemd.sh" first "$(readlink -f "${VM_CACHE:-$T_TOP/build/dl/vm}/autofs")" \
	mount/guest/automount.sh
done_testing
