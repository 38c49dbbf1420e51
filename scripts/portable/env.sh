#!/bin/bash
# env.sh DIR: installs the libraries of `pins` and `sources` in DIR, unless it has them. DIR/sysroot
# is glibc 2.34, DIR/licenses has a directory for each package, and DIR/cc compiles against all that.
set -euo pipefail
say() { echo "portable: $*" >&2; }
die() { say "$@" && exit 1; }
[ $# = 1 ] || die "usage: scripts/portable/env.sh DIR"
env=$(realpath -m "$1") machine=$(uname -m)
cd "$(dirname "$0")/../.."
PINS=scripts/portable/sources
. scripts/deps-pin.sh

case $machine in
x86_64) subdir=linux-64 ;;
aarch64) subdir=linux-aarch64 ;;
*) die "there is no glibc 2.34 sysroot for $machine: use make install" ;;
esac
stamp="$env $(cat scripts/portable/{pins,sources,env.sh} | sha256sum)"
[ "$(cat "$env/stamp" 2>/dev/null)" != "$stamp" ] || exit 0
command -v micromamba >/dev/null ||
	die "make portable, make rpm and make wheel need micromamba, which fetches glibc 2.34 and the libraries"
packages=()
while read -r package checksum; do
	[[ $checksum =~ ^[0-9a-f]{64}$ ]] || die "scripts/portable/pins has no checksum for $package"
	[ "$machine" != x86_64 ] || package+="[sha256=$checksum]"
	packages+=("$package")
done < <(sed "/^#/d; /^$/d; s/@SUBDIR@/$subdir/" scripts/portable/pins)
[ "$machine" = x86_64 ] || say "warning: on $machine, only the channel's index vouches for the packages"

rm -rf "$env"
mkdir -p "${env%/*}"
# Libraries look for configuration and modules below their prefix, which on a user's machine must
# not be a path that anybody can create.
timeout 900 micromamba create -q -y --no-deps --relocate-prefix /nonexistent -p "$env" \
	--override-channels -c conda-forge "${packages[@]}" >"$env.log" 2>&1 ||
	die "cannot install the packages of scripts/portable/pins: see $env.log"
sed -i "s|/nonexistent|$env|g" "$env"/lib/pkgconfig/*.pc
ln -s "$machine-conda-linux-gnu/sysroot" "$env/sysroot"

mkdir "$env/licenses"
for record in "$env"/conda-meta/*.json; do
	name=${record##*/}
	unpacked=$(grep -oP '"extracted_package_dir": "\K[^"]+' "$record")
	[ ! -d "$unpacked/info/licenses" ] || cp -rL "$unpacked/info/licenses" "$env/licenses/${name%-*-*}"
done

# A distribution's gcc searches its own C library before that of --sysroot, hence -B and -L.
root=$env/sysroot
cat >"$env/cc" <<END
#!/bin/sh
exec ${GCC:-gcc} --sysroot='$root' -B'$root/usr/lib64' -isystem '$env/include' "\$@" \\
	-L'$root/usr/lib64' -L'$root/lib64' -L'$env/lib' -Wl,-rpath-link,'$root/lib64:$env/lib'
END
chmod +x "$env/cc"

# Of libnvme, only the types are used.
ln -s /usr/include/{libnvme.h,nvme} "$env/include"
archive=$(pin_fetch libinih "${DEPS_CACHE:-build/dl}") || die "cannot fetch $(pin_field 6 libinih)"
mkdir "$env/inih" && cd "$env/inih"
tar -xf "$archive" --strip-components=1 --no-same-owner
"$env/cc" -O2 -fPIC -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2 -c ini.c
ar rcs ../lib/libinih.a ini.o
cp ini.h ../include
install -Dm644 -t ../licenses/libinih LICENSE.txt
echo "$stamp" >"$env/stamp"
