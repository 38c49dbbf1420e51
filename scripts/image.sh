#!/bin/bash
# image.sh ARCHIVE NAME PROGRAM...: writes an OCI archive with the programs and their libraries, as
# this machine has them. It needs no container engine and no base image. The last program is the
# entry point, unless the image has sleep: then it only waits.
set -euo pipefail
top=$(realpath "$(dirname "$0")/..")
say() { echo "image: $*" >&2; }
die() { say "$@" && exit 1; }
. "$top/scripts/packages.sh"
[ $# -ge 3 ] || die "usage: scripts/image.sh ARCHIVE NAME PROGRAM..."
archive=$1 name=$2
command -v umoci >/dev/null || install_without_services umoci
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$work/root
umask 022

# The image has no ld.so.cache, so its loader searches only the standard directories.
add_from_elsewhere() { # LIBRARY
	install -D -t "$root/usr/lib" "$1"
	if dpkg -S "$1" >/dev/null 2>&1; then
		echo "$1" >>"$work/packaged"
	else
		say "warning: $1 is in no package, so the image lacks its licence"
	fi
}

add_libraries() { # ELF...
	local library
	for library in $(ldd "$@" | grep -oP '\s\K/\S+(?= \()' | sort -u); do
		case $library in
		*/libclaudefs.so*) install -Ds -t "$root/usr/lib" "$library" ;;
		/lib/* | /lib64/* | /usr/lib/* | /usr/lib64/*)
			install -D "$library" "$root$library"
			echo "*${library#/usr}" >>"$work/packaged"
			;;
		*) add_from_elsewhere "$library" ;;
		esac
	done
}

# The client loads these at run time.
add_rdma() {
	local files=(/usr/lib/*/lib{ibverbs,rdmacm}.so.1 /usr/lib/*/libibverbs/*.so)
	cp -rL --parents "${files[@]}" /etc/libibverbs.d "$root"
	printf '%s\n' "${files[@]}" >>"$work/packaged"
	add_libraries "${files[@]}"
}

# Licences, and the package list that vulnerability scanners read.
add_provenance() {
	local package
	for package in $(sort -u "$work/packaged" | xargs dpkg -S | grep -oP '^[^ :]+(?=:)' | sort -u); do
		cp -L --parents "/usr/share/doc/$package/copyright" "$root"
		dpkg -s "$package" >"$root/var/lib/dpkg/status.d/$package"
	done
	cp -L /etc/os-release "$root/etc"
	install -Dm644 -t "$root/usr/share/doc/claudefs" "$top/LICENSE" "$top"/LICENSES/*
}

mkdir -p "$root"/{etc,run,usr/bin,var/lib/dpkg/status.d}
mkdir -m 1777 "$root"/{,var/}tmp
for program in "${@:3}"; do
	install -s "$program" "$root/usr/bin"
	add_libraries "$program"
done
[ ! -e "$root/usr/bin/claudefs" ] || add_rdma
add_provenance
config=(--config.env PATH=/usr/bin)
if [ -e "$root/usr/bin/sleep" ]; then
	config+=(--config.cmd sleep --config.cmd infinity)
else
	config+=(--config.entrypoint "${program##*/}")
fi
umoci init --layout "$work/oci"
umoci new --image "$work/oci:$name"
tar -C "$root" --owner 0 --group 0 -cf "$work/layer.tar" .
umoci raw add-layer --image "$work/oci:$name" "$work/layer.tar"
umoci config --image "$work/oci:$name" "${config[@]}"
umoci gc --layout "$work/oci"
tar -C "$work/oci" -cf "$archive" oci-layout index.json blobs
say "$archive has $name"
