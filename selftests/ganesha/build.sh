#!/bin/bash
# The NFS-Ganesha FSAL builds, passes clang-tidy, and has a package of its own.
# lane: long
# timeout: 900
# net: host
. "$T_TOP/selftests/lib/tap.sh"

build=${T_BIN%/release/bin}
run_make() { env -u MAKEFLAGS -u MAKELEVEL make -s -C "$T_TOP" B="$build" "$@"; }
try "make fsal" run_make fsal || exit
try "make lint-fsal" run_make lint-fsal
try "make deb-fsal" run_make deb-fsal || exit
main=$(echo "$build"/deb/libclaudefs1_*.deb) package=$(echo "$build"/deb/nfs-ganesha-claudefs_*.deb)
try "apt would install it" apt-get -s -o Debug::NoLocking=1 install "$main" "$package"
lacks "the library's package has nothing of Ganesha" ganesha dpkg-deb -c "$main"
lacks "and does not depend on it" ganesha dpkg-deb -f "$main" Depends
dpkg-deb -x "$main" root && dpkg-deb -x "$package" root
fsal=root/usr/lib/$(gcc -print-multiarch)/ganesha/libfsalclaudefs.so
lacks "the module finds its libraries and symbols" 'not found|undefined' ldd -r "$fsal"
try "systemd restarts a gateway that has crashed" \
	grep -qx Restart=on-failure root/usr/lib/systemd/system/nfs-ganesha.service.d/claudefs.conf
try "its copyright file names the LGPL" grep -q LGPL-3 root/usr/share/doc/nfs-ganesha-claudefs/copyright
done_testing
