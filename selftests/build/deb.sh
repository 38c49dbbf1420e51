#!/bin/bash
# The Debian packages pass lintian and replace the former single package. Installed from them, or
# from a clone, a server starts and a mount works. Overlays keep all that away from the host.
# lane: long
# timeout: 1500
# net: host
. "$T_TOP/selftests/lib/tap.sh"

command -v dpkg-buildpackage >/dev/null || skip_all "no dpkg-dev"
[ "$T_ISOLATED" ] || skip_all "no mount namespace to install into"
say() { diag "$@"; }
die() { not_ok "$*" && exit 1; }
. "$T_TOP/scripts/packages.sh"
command -v lintian >/dev/null || install_without_services lintian || exit

unset MAKEFLAGS MFLAGS MAKELEVEL B
build=${T_BIN%/release/bin}
try "make deb" make -C "$T_TOP" B="$build" deb || exit
mkdir debs && cp "$build"/deb/*.deb debs
try "apt would install the packages" apt-get -s -o Debug::NoLocking=1 install ./debs/*.deb
try "lintian finds no error" lintian --allow-root --fail-on error debs/*.deb
like "$(dpkg-deb -c debs/claudefs-fuse-dkms_*)" 'usr/src/claudefs-fuse-1\.[0-9.]+/dkms.conf' "DKMS gets its sources"
like "$(dpkg-deb -I debs/claudefs-fuse-dkms_* postinst)" 'dkms/common.postinst' "and builds them"
rm debs/claudefs-fuse-dkms_*

for package in debs/*.deb; do dpkg-deb -x "$package" files; done
is "$(grep -v '^#' files/usr/lib/modules-load.d/claudefs.conf)" tls "the tls module is loaded at boot"
for file in files/usr/{bin/*,sbin/claudefs*,lib/*/libclaudefs.so.1}; do
	like "$(readelf -Wld "$file" | grep -oE 'GNU_RELRO|BIND_NOW' | xargs)" 'GNU_RELRO BIND_NOW' "${file##*/} has full RELRO"
	like "$(nm -Du "$file" | grep _chk@)" printf_chk "${file##*/} is fortified"
done

installed() { unshare --mount --net "$T_TOP/selftests/lib/installed.sh" "$@"; }
tap_from installed packages "$T_DIR/debs"

try "git clone" git clone -q "file://$T_TOP" clone || exit
mkdir clone/build && cp -a "$T_TOP/build/deps" clone/build && touch clone/build/deps/deps.mk
try "dpkg-buildpackage works in the clone" env -C clone dpkg-buildpackage --build=binary --no-sign
is "$(git -C clone status --short)" "" "and git ignores what it leaves"
tap_from installed clone "$T_DIR/clone"
done_testing
