#!/bin/bash
# Both gateways from their packages, set up as the guides say, under systemd. A user's programs go on
# while everything is killed, and after a reboot the gateways boot before the cluster.
# lane: vm
# timeout: 2400
# It runs alone, because install/systemd builds its packages in the same directory.
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/vm.sh"
vm_need 7 nfs
say() { diag "$@"; }
die() { not_ok "$*" && exit 1; }
. "$T_TOP/scripts/packages.sh"
command -v systemctl >/dev/null || install_without_services systemd || exit

build=${T_BIN%/release/bin}
try "make deb-fsal" env -u MAKEFLAGS -u MAKELEVEL make -C "$T_TOP" B="$build" deb-fsal || exit
mkdir debs
cp "$build"/deb/{claudefs-client,claudefs-server,libclaudefs1,nfs-ganesha-claudefs}_*.deb debs
for boot in first second; do
	vm_tap_steady --timeout 900 --share "$T_DIR/debs" --disk "$T_DIR/root,size=8G" -- \
		"$T_TOP/selftests/vm/guest/systemd.sh" $boot "$(readlink -f "${VM_CACHE:-$T_TOP/build/dl/vm}/nfs")" \
		nfs/guest/units.sh || break
done
done_testing
