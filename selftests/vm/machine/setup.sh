#!/bin/bash
# setup.sh PART...: makes sure that parts of the test machine are there, below build/dl/vm (or $VM_CACHE).
#
#   qemu        QEMU of trixie-backports (11 or newer, for atomic writes above a block) beside trixie's libc
#   guest       tools that the host need not have: a static busybox, kmod, zstd, mke2fs
#   nfs         what the kernel's NFS server and client need; installed, it would be a service of this machine
#   autofs      the automounter, for the same reason
#   luks        udev and cryptsetup, for the same reason
#   7 6.1 ...   the newest kernel of that series in Debian's suites, with modules and an initial ramdisk
#   qemu-cross  the same QEMU for the other architectures, arm64 and ppc64el (ARCH)
#   cc-ARCH     binutils and libgcc for the cross build
#   root-ARCH   libraries, headers and tools of ARCH: the compiler's sysroot and the guest's root file system
#   6.1-ARCH    a kernel for ARCH with large pages
#
# All of it comes from Debian, through apt lists of our own and under apt's signatures; packages are unpacked,
# nothing is installed, the system's lists stay as they are. Each part lies in a directory with its version in
# its name, to which PART is a symbolic link; a part that is there is used without asking the registry. About
# 180 MB for qemu and one kernel. Version that cannot be had: the next older one is tried, three in all.
set -euo pipefail
cd "$(dirname "$0")/../../.."
export LC_ALL=C
vm=${VM_CACHE:-$PWD/build/dl/vm}
tries=3 # versions of a kernel, newest first
format=1 # goes up when the layout of a part changes
. selftests/vm/machine/arch.sh
say() { echo "vm: $*" >&2; }
die() { say "$*"; exit 1; }

have() { [ "$(cat "$vm/$1/format" 2>/dev/null)" = "$format" ]; }
have_all() {
	local part
	for part in "$@"; do have "$part" || return 1; done
}
[ $# -gt 0 ] || { sed -n 2,12p "$0" >&2; exit 2; }
[ "$(uname -m)" = x86_64 ] || die "the test machine is an x86_64 one, this is $(uname -m)"
have_all "$@" && exit 0

mkdir -p "$vm/apt"
vm=$(cd "$vm" && pwd -P)
exec 9>"$vm/lock"
flock -w 900 9 || die "another setup.sh has held $vm/lock for 15 minutes: gave up"
new=$vm/new # the part being made
trap 'rm -rf "$new"' EXIT

net=(-qq -o Acquire::Retries=2 -o Acquire::http::Timeout=20 -o Acquire::https::Timeout=20)
lists_done=
lists() { # ARCH: selects the package lists of an architecture, and reads them once
	local mirror suite ask suites=(bullseye bookworm trixie trixie-backports)
	apt=$vm/apt
	[ "$1" = amd64 ] || apt=$vm/apt/$1 suites=(bookworm trixie)
	own=(-o Dir::Etc::sourcelist="$apt/list" -o Dir::Etc::sourceparts=- -o Dir::State::Lists="$apt/lists"
		-o Dir::Cache="$apt/cache" -o Dir::State::status="$apt/status" -o APT::Sandbox::User=root
		-o APT::Architecture="$1" -o APT::Architectures="$1" -o Debug::NoLocking=1 -o APT::Install-Recommends=false)
	[[ $lists_done != *" $1 "* ]] || return 0
	mkdir -p "$apt/lists/partial" "$apt/cache/archives/partial"
	# shellcheck disable=SC2016 # apt expands it
	ask='$(REPO_URI)'
	mirror=$(apt-get indextargets --format "$ask" 'Label: Debian' 'Created-By: Packages' | head -n 1)
	mirror=${VM_MIRROR:-$mirror}
	[ -n "$mirror" ] || die "apt has no package lists of Debian: run apt-get update, or set VM_MIRROR"
	for suite in "${suites[@]}"; do
		echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $suite main"
	done >"$apt/list"
	: >"$apt/status"
	timeout 200 apt-get "${net[@]}" "${own[@]}" update >"$vm/apt/log" 2>&1 ||
		say "warning: the registry did not answer in full ($(grep -m 1 '^[EW]:' "$vm/apt/log" || true))"
	lists_done+=" $1 "
}
download() { # DIR PACKAGE...: each alone, without what it depends on
	local dir=$1
	shift
	(cd "$dir" && timeout 600 apt-get "${net[@]}" "${own[@]}" download "$@" >>"$vm/apt/log" 2>&1)
}
unpack() { # DIR DEB...: with bin, sbin and lib below usr, as the guest's root has them
	local dir=$1 deb d
	shift
	for deb in "$@"; do dpkg-deb -x "$deb" "$dir"; rm "$deb"; done
	for d in bin sbin lib lib64; do
		if [ -d "$dir/$d" ] && [ ! -L "$dir/$d" ]; then
			mkdir -p "$dir/usr/$d"
			cp -a "$dir/$d/." "$dir/usr/$d/"
			rm -r "${dir:?}/$d"
		fi
		[ ! -d "$dir/usr/$d" ] || ln -sfn "usr/$d" "$dir/$d"
	done
}
finish() { # PART VERSION: what stands in $new becomes that part
	local dir=$1-${2//[:\/]/_}
	echo "$format" >"$new/format"
	rm -rf "${vm:?}/$dir"
	mv "$new" "$vm/$dir"
	ln -sfn "$dir" "$vm/$1"
	say "$1 $2"
}

make_qemu() { # PART PACKAGE...
	local part=$1 debs=$apt/cache/archives version
	shift
	rm -f "$debs"/*.deb
	version=$(apt-cache "${own[@]}" show qemu-system-x86/trixie-backports 2>/dev/null | sed -n 's/^Version: //p' | head -n 1)
	[ -n "$version" ] || die "trixie-backports has no qemu-system-x86: did the registry answer?"
	say "fetching QEMU $version and the libraries beside it (about 70 MB)"
	timeout 900 apt-get "${net[@]}" "${own[@]}" install -y -d qemu-system-{common,data}/trixie-backports \
		"${@/%//trixie-backports}" >>"$vm/apt/log" 2>&1 ||
		die "QEMU could not be fetched: $(grep -m 1 '^E:' "$vm/apt/log" || echo "see $vm/apt/log")"
	unpack "$new" "$debs"/*.deb
	finish "$part" "$version"
}

make_tools() { # PART PACKAGE...: of the suite that the guest's root file system has
	local part=$1
	shift
	mkdir "$new/debs"
	download "$new/debs" "${@/%//bookworm}" || die "the guest's tools could not be fetched: $(grep '^E:' "$vm/apt/log" | tail -n 1)"
	unpack "$new" "$new"/debs/*.deb
	rmdir "$new/debs"
	finish "$part" bookworm
}
make_root() { # PART PACKAGE...: with all that they depend on
	local part=$1 debs=$apt/cache/archives link
	shift
	rm -f "$debs"/*.deb
	say "fetching $part (about 100 MB)"
	timeout 900 apt-get "${net[@]}" "${own[@]}" install -y -d -t bookworm "$@" >>"$vm/apt/log" 2>&1 ||
		die "$part could not be fetched: $(grep '^E:' "$vm/apt/log" | tail -n 1)"
	unpack "$new" "$debs"/*.deb
	# The linker would follow absolute links out of the sysroot. /etc stays the host's, as in every guest.
	find "$new/usr" -type l -lname '/*' | while read -r link; do ln -sfnr "$new$(readlink "$link")" "$link"; done
	rm -rf "${new:?}"/{etc,var}
	finish "$part" bookworm
}
tool() { # NAME ARGUMENT...: one of the guest's tools; depmod and modprobe are names of kmod
	local name=$1 program=$1
	shift
	case $name in depmod | modprobe) program=kmod ;; esac
	(export LD_LIBRARY_PATH=$vm/guest/usr/lib/x86_64-linux-gnu
	exec -a "$name" "$vm/guest/usr/bin/$program" "$@")
}

make_kernel() { # PART
	local version packages n=0 series=${1%-*}
	for version in $(apt-cache "${own[@]}" search --names-only "^linux-image-${series//./\\.}\\.[0-9a-z.+-]*-$arch_flavour\$" |
		sed -n 's/^linux-image-\([^ ]*\) .*/\1/p' | grep -vE -e '-(rt|cloud)-' | sort -Vr | head -n "$tries"); do
		n=$((n + 1))
		rm -rf "$new"
		mkdir -p "$new/debs"
		# Newer kernels are split over several packages.
		packages=$(apt-cache "${own[@]}" depends --no-recommends --no-suggests --no-conflicts --no-breaks \
			"linux-image-$version" | grep -oE 'Depends: linux-[a-z]+-.*' | cut -d' ' -f2 | grep -F -e "-$version" || true)
		say "fetching the kernel $version (about 110 MB)"
		# shellcheck disable=SC2086 # a list
		if download "$new/debs" "linux-image-$version" $packages; then
			unpack "$new" "$new"/debs/*.deb
			rmdir "$new/debs"
			build_kernel "$version"
			finish "$1" "$version"
			return 0
		fi
		say "kernel $version cannot be had: $(grep '^E:' "$vm/apt/log" | tail -n 1)"
	done
	die "no kernel of the series $1 could be had ($n tried): did the registry answer?"
}
decompress_x86() { # VERSION IMAGE
	local image=$2 setup_sectors offset length
	# Booting the uncompressed kernel (by PVH) saves its decompression under emulation. Header: Linux/x86 boot protocol.
	setup_sectors=$(od -An -tu1 -j $((0x1f1)) -N1 "$image")
	offset=$(od -An -tu4 -j $((0x248)) -N4 "$image")
	length=$(od -An -tu4 -j $((0x24c)) -N4 "$image")
	tail -c "+$(((setup_sectors + 1) * 512 + offset + 1))" "$image" | head -c $((length - 4)) >"$new/payload" || true
	case $(od -An -tx1 -N4 "$new/payload" | tr -d ' ') in
	28b52ffd) tool zstd -dcq <"$new/payload" ;;
	fd377a58) xz -dc --single-stream <"$new/payload" ;;
	*) die "kernel $1 is compressed in a way not known here" ;;
	esac >"$new/vmlinux"
	rm "$new/payload"
}
build_kernel() { # VERSION: from the packages to what QEMU boots
	local image n=0 m busybox=$vm/guest/usr/bin/busybox
	for image in "$new/boot/"vmlinu[xz]"-$1" "$new/usr/lib/modules/$1/vmlinuz"; do
		[ ! -e "$image" ] || break
	done
	[ -e "$image" ] || die "the packages of kernel $1 hold no image"
	if [ "$arch" = amd64 ]; then
		decompress_x86 "$1" "$image"
	else
		mv "$image" "$new/vmlinux"
		busybox=$vm/root-$arch/usr/bin/busybox
	fi
	tool depmod -b "$new" "$1" 2>>"$vm/apt/log"
	# The modules that mount the root file system, in the order of their dependencies.
	mkdir -p "$new"/initrd/{bin,m,proc,sys,dev,l,rw,new}
	for m in virtio_pci virtio_console 9pnet_virtio 9p overlay; do
		tool modprobe -d "$new" -S "$1" --show-depends "$m" >>"$new/order" || die "kernel $1 has no module $m"
	done
	for m in $(awk '$1 == "insmod" && !seen[$2]++ {print $2}' "$new/order"); do
		n=$((n + 1))
		case $m in
		*.xz) xz -dc "$m" ;;
		*.zst) tool zstd -dcq "$m" ;;
		*) cat "$m" ;;
		esac >"$new/initrd/m/$(printf %02d $n).ko"
	done
	cp "$busybox" "$new/initrd/bin/"
	(cd "$new/initrd" && find . | "$vm/guest/usr/bin/busybox" cpio -o -H newc 2>/dev/null) >"$new/initrd.cpio"
	rm -r "$new/initrd" "$new/order"
}

for part in "$@"; do
	case $part in # kernels need these tools
	[5-9]*-*) set -- guest "root-${part#*-}" "$@" ;;
	[5-9]*) set -- guest "$@" ;;
	esac
done
for part in "$@"; do
	! have "$part" || continue
	case $part in
	cc-* | root-* | [5-9]*-*) arch_select "${part#*-}" ;;
	*) arch_select amd64 ;;
	esac || die "no part of the test machine is called '$part'"
	if [[ $part == cc-* ]]; then lists amd64; else lists "$arch"; fi
	rm -rf "$new"
	mkdir "$new"
	case $part in
	qemu) make_qemu qemu qemu-system-x86 seabios ;;
	qemu-cross) make_qemu qemu-cross qemu-system-{arm,ppc} ;;
	cc-*) make_tools "$part" "binutils-$arch_triplet" {libgcc-12-dev,libgcc-s1}"-$arch-cross" ;;
	root-*) make_root "$part" "${arch_packages[@]}" ;;
	guest) make_tools guest busybox-static kmod libkmod2 zstd e2fsprogs libext2fs2 libcom-err2 libss2 ;;
	autofs) make_tools autofs autofs libnsl2 libtirpc3 libxml2 ;;
	luks) make_tools luks udev dmsetup cryptsetup-bin libpopt0 ;;
	nfs) make_tools nfs nfs-common nfs-kernel-server libnfsidmap1 libevent-core-2.1-7 libwrap0 keyutils ;;
	[5-9] | [5-9][.-]*) make_kernel "$part" ;;
	*) die "no part of the test machine is called '$part'" ;;
	esac
done
