#!/bin/bash
# installed.sh packages|clone DIR: installs ClaudeFS from DIR, removes DIR, and uses the result.
# build/deb.sh runs it in mount and network namespaces of its own. Prints TAP.
. "$T_TOP/selftests/lib/tap.sh"
from=$1 source=$2 work=$T_DIR/from-$1
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin

mkdir -p "$work"/{layers,mnt} && cd "$work" && mount -t tmpfs layers layers || exit
for dir in /usr /etc /var/lib /var/cache /var/log; do
	layer=$work/layers/${dir//\//-}
	mkdir "$layer" "$layer.work"
	mount -t overlay -o "lowerdir=$dir,upperdir=$layer,workdir=$layer.work" overlay "$dir" || exit
done
mount -t tmpfs run /run && ip link set lo up || exit

# One package with all files, as `make deb` used to build it.
single_package() {
	local file
	for file in "$source"/*.deb; do dpkg-deb -x "$file" single || return; done
	mkdir single/DEBIAN
	printf '%s\n' 'Package: claudefs' 'Version: 0.1+20261226120000' 'Maintainer: none' \
		"Architecture: $(dpkg --print-architecture)" 'Description: old' >single/DEBIAN/control
	dpkg-deb -Znone --build single single.deb
}

if [ "$from" = packages ]; then
	rm -f /var/lib/man-db/auto-update # the trigger would index all pages
	single_package >/dev/null
	try "the former single package installs" dpkg -i single.deb
	try "the packages replace it" dpkg -i --auto-deconfigure "$source"/*.deb
	is "$(dpkg -S /usr/sbin/claudefsd)" "claudefs-server: /usr/sbin/claudefsd" "and own its files"
	try "the metapackage can go" dpkg --purge claudefs
	is "$(grep -l /usr/local /usr/lib/systemd/system/claudefs*)" "" "the units name /usr"
	prefix=/usr
else
	try "make install in the clone" make -C "$source" install
	ldconfig
	prefix=/usr/local
fi
rm -rf "$source"

try "$from: format" claudefs format --size 1G target.img
try "$from: the server starts" claudefsd --target "$work/target.img" --state-dir "$work/state" \
	--daemon --pid-file "$work/pid" --log-file "$work/server.log" || exit
cleanup stop_pid "$(<pid)" 30
try "$from: mount" mount -t claudefs -o "cachedir=$work/cache,cachesize=1G" 127.0.0.1:/ mnt || exit
echo hello >mnt/file
try "$from: umount" umount mnt
read -ra flags < <(pkg-config --cflags --libs claudefs)
try "$from: the example builds" gcc "$prefix/share/doc/claudefs/examples/claudefs_cat.c" "${flags[@]}" -o cat
is "$(./cat 127.0.0.1:9510 /file)" hello "$from: the library reads what the mount wrote"
[ "$from" != packages ] ||
	is "$(/usr/bin/python3 -c 'import fsspec
with fsspec.open_files("claudefs://127.0.0.1/f*", "r")[0] as file: print(file.read())')" hello "and so does Python"
if [ "$from" = packages ]; then
	mkdir guide
	tap_from env -C guide T_DIR="$work/guide" T_ISOLATED=net INSTALLED_PREFIX=$prefix \
		unshare --mount --net --uts "$T_TOP/selftests/cluster/production.sh"
fi
done_testing
