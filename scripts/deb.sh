#!/bin/bash
# deb.sh (`make deb`): builds the packages of debian/ into B/deb, for this release of Debian. It
# works on a copy of debian/, so the checkout stays clean and its objects are reused.
# DEB_MAINTAINER="NAME <ADDRESS>" replaces the maintainer.
set -euo pipefail
cd "$(dirname "$0")/.."
export LC_ALL=C CFS_SOURCE=$PWD
say() { echo "deb: $*" >&2; }
die() { say "$@" && exit 1; }
. scripts/packages.sh

{ hash dh dh_dkms dh_python3 && /usr/bin/python3 -c 'import setuptools' && dpkg -s build-essential; } &>/dev/null ||
	install_without_services build-essential debhelper dh-dkms dh-python python3-setuptools
deb=$(realpath -m "${B:-build}/deb")
umask 022
rm -rf "$deb"
mkdir -p "$deb/source"
cp -r debian "$deb/source"

# The version grows with each commit, or apt would not upgrade.
stamp=$(TZ=UTC git log -1 --format=%cd --date=format-local:%Y%m%d%H%M%S 2>/dev/null) || stamp=
cd "$deb/source"
sed -i "1s/)/$stamp)/" debian/changelog
if [ "${DEB_MAINTAINER-}" ]; then
	perl -pi -e 's/^(Maintainer:| --) .*>/$1 $ENV{DEB_MAINTAINER}/' debian/control debian/changelog
fi
# deps.sh has installed what the build needs.
dpkg-buildpackage --build=binary --no-sign --no-pre-clean --no-check-builddeps >../build.log 2>&1 ||
	{ tail -n 15 ../build.log >&2 && die "failed; see $deb/build.log"; }
cd ..
rm -rf source
mkdir debug
find . -maxdepth 1 -name '*-dbgsym_*' -exec mv -t debug {} +
rm ./*.changes ./*.buildinfo
ls "$deb"/*.deb
