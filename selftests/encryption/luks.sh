#!/bin/bash
# The encryption guide as printed, with a reboot. No drive, object or backup shows what was stored.
# lane: vm
# timeout: 2400
# parallel: yes
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/vm.sh"
. "$T_TOP/selftests/encryption/lib.sh"

vm_need 7 luks
say() { diag "$@"; }
die() { not_ok "$*" && exit 1; }
. "$T_TOP/scripts/packages.sh"
command -v systemctl >/dev/null || install_without_services systemd || exit

mkdir share
strip -o share/claudefs "$T_BIN/claudefs" && strip -o share/claudefsd "$T_BIN/claudefsd"
echo "$MARKER" >share/marker
awk '/^```/ { inside = /sh$/; n += inside; next } inside { print >("share/block" n) }' \
	"$T_TOP/docs/guide/encryption.md"
is "$(echo share/block*)" "$(echo share/block{1..8})" "the guest knows every block of the guide"
for boot in first second; do
	vm_tap_steady --timeout 900 --share "$T_DIR/share" --disk "$T_DIR/root,size=1G" \
		--nvme "$T_DIR/drive0,size=512M" --nvme "$T_DIR/drive1,size=512M" -- \
		"$T_TOP/selftests/vm/guest/systemd.sh" $boot \
		"$(readlink -f "${VM_CACHE:-$T_TOP/build/dl/vm}/luks")" encryption/guest/luks.sh || break
	fails "no drive, object or backup shows the marker after the $boot boot" '' \
		shows_marker root drive0 drive1 share/s3/objects share/claudefs.meta
done
try "the same search finds text on the plain drive" grep -qF 'encryption = required' root
done_testing
