#!/bin/bash
# debian13.sh COMMAND...: runs COMMAND on Debian 13, in a copy of this checkout.
#
# debootstrap creates the root on first use, in DEBIAN13_ROOT (build/debian13), from the mirror in
# the host's apt configuration. Each run updates the copy in /src, which keeps its own build
# directory. The root shares the host's kernel, devices and network. Its mounts exist only in the
# command's mount namespace, so `rm -r` removes it safely.
set -euo pipefail
cd "$(dirname "$0")/.."
export PATH=$PATH:/usr/sbin
root=$(realpath -m -- "${DEBIAN13_ROOT:-build/debian13}")
stamp=$root/.claudefs-root

say() { echo "debian13: $*" >&2; }
die() { say "$@"; exit 1; }
. scripts/packages.sh
. scripts/debian-source.sh

bootstrap() {
	local mirror proxy
	[ -e "$stamp" ] || [ -z "$(ls -A "$root")" ] || die "$root holds other files"
	mirror=$(debian_mirror)
	proxy=$(apt-config dump | sed -n 's/^Acquire::http::Proxy "\(.*:.*\)";$/\1/p')
	touch "$stamp"
	find "$root" -xdev -mindepth 1 ! -samefile "$stamp" -delete # an interrupted attempt
	say "creating $root"
	http_proxy=${http_proxy:-$proxy} timeout 1800 unshare --mount debootstrap --variant=minbase \
		--include=make,git,ca-certificates trixie "$root" "$mirror" >"$root/bootstrap.log" 2>&1 ||
		die "debootstrap failed: see $root/bootstrap.log"
	ln -sfn ../proc/self/mounts "$root/etc/mtab" # for fusermount3; systemd would create it at boot
	echo complete >"$stamp"
}

# Downloads in the root use the host's resolver, proxies and certificate authorities.
copy_host_settings() {
	local micromamba authorities=/usr/local/share/ca-certificates
	cp --remove-destination /etc/resolv.conf /etc/hosts "$root/etc"
	apt-config dump | sed -nE '/^Acquire::(https?::|Check-)/p' >"$root/etc/apt/apt.conf.d/50host"
	if [ -d $authorities ] && [ "$(rsync -rLci --delete $authorities/ "$root$authorities")" ]; then
		chroot "$root" update-ca-certificates >/dev/null
	fi
	if micromamba=$(command -v micromamba); then cp -u "$micromamba" "$root/usr/local/bin"; fi
}

# A changed file gets the current time, so that make rebuilds from it.
copy_checkout() {
	rsync -rlpc --delete --exclude=/build --exclude=/mnt ./ "$root/src"
}

# pivot_root, because a process in a chroot cannot create the user namespaces that tests need.
enter() { # ROOT COMMAND...
	mount --bind "$1" "$1"
	cd "$1"
	shift
	for dir in dev proc sys; do mount --rbind /$dir $dir; done
	pivot_root . mnt
	hash -r
	umount --lazy /mnt
	cd /src
	GCC=$(scripts/conda-gcc.sh) # Debian 13 has gcc 14.
	export GCC
	exec "$@"
}

[ $# -gt 0 ] || { echo "usage: scripts/debian13.sh COMMAND..." >&2; exit 2; }
[ "$(id -u)" = 0 ] || die "must be root"
[[ $root/ != "$(pwd -P)"/* || $root = "$(pwd -P)"/build/* ]] ||
	die "DEBIAN13_ROOT must be in build/ or outside the checkout"
hash debootstrap rsync 2>/dev/null || install_without_services debootstrap rsync
mkdir -p "$root"
exec 9<"$root"
flock -w 1800 9 || die "another debian13.sh has been preparing $root for 30 minutes"
[ -s "$stamp" ] || bootstrap
copy_host_settings
copy_checkout
exec 9<&-
mapfile -d '' settings < <(env -0 | grep -zE '^(T|T_[A-Z]+|KEEP|TERM|(https?|no)_proxy)=')
exec env -i HOME=/root LANG=C.UTF-8 PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin \
	"${settings[@]}" unshare --mount bash -ec "$(declare -f enter); enter \"\$@\"" debian13 "$root" "$@"
