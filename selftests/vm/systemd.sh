#!/bin/bash
# The packages under the real systemd: boot, fstab, a shutdown with dirty data, and an upgrade.
# lane: vm
# timeout: 1500
# parallel: yes
# net: host
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"
# shellcheck source=selftests/lib/cluster.sh
. "$T_TOP/selftests/lib/cluster.sh"
# shellcheck source=selftests/lib/vm.sh
. "$T_TOP/selftests/lib/vm.sh"
vm_need 7
say() { diag "$@"; }
die() { not_ok "$*" && exit 1; }
# shellcheck source=scripts/packages.sh
. "$T_TOP/scripts/packages.sh"
command -v systemctl >/dev/null || install_without_services systemd || exit

build=${T_BIN%/release/bin}
try "make deb" env -u MAKEFLAGS -u MAKELEVEL make -C "$T_TOP" B="$build" deb || exit
mkdir debs && cp "$build"/deb/claudefs-{client,server}_*.deb debs
vm_tap --cpus 1 --timeout 900 --share "$T_DIR/debs" --disk "$T_DIR/scratch,size=8G" -- \
	"$T_TOP/selftests/vm/guest/systemd.sh"
done_testing
