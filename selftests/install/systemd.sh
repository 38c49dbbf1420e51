#!/bin/bash
# The packages on a machine that boots systemd: an upgrade from the released package, fstab, an NFS
# export, the mirror agent, and a reboot with dirty data.
# lane: vm
# timeout: 2400
# parallel: yes
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/vm.sh"
UPGRADE_FROM=previous
. "$T_TOP/selftests/upgrade/lib.sh"
vm_need 7 nfs
upgrade_begin
say() { diag "$@"; }
die() { not_ok "$*" && exit 1; }
. "$T_TOP/scripts/packages.sh"
command -v systemctl >/dev/null || install_without_services systemd || exit

build=${T_BIN%/release/bin}
try "make deb" env -u MAKEFLAGS -u MAKELEVEL make -C "$T_TOP" B="$build" deb || exit
touch -d @0 "$release_tree/scripts/deps.sh" # so that it does not rebuild our libraries
try "make deb in the release" env -u MAKEFLAGS -u MAKELEVEL B=build \
	LIBRARY_PATH="$T_TOP/build/deps/lib" "$release_tree/scripts/deb.sh" || exit
mkdir -p debs/{old,new}
cp "$release_tree"/build/deb/*.deb debs/old
cp "$build"/deb/{claudefs,claudefs-client,claudefs-server,libclaudefs1}_*.deb debs/new
for boot in first second; do
	vm_tap_steady --timeout 900 --share "$T_DIR/debs" --disk "$T_DIR/root,size=8G" -- \
		"$T_TOP/selftests/vm/guest/systemd.sh" $boot "$(readlink -f "${VM_CACHE:-$T_TOP/build/dl/vm}/nfs")" \
		install/guest/systemd.sh || break
done
done_testing
