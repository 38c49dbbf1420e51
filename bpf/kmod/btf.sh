#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# btf.sh KDIR OUT [FILE]: finds the BTF of the kernel whose headers are in KDIR, which need not be
# the running one. FILE is used instead of searching. Writes only below OUT:
#
#   kernel/        links to everything in KDIR, and that BTF as vmlinux: the object tree for Kbuild
#   vmlinux.h      the kernel's types, and FUSE's if that is a module
#   kernel_btf.h   the sizes and checksums that check_kernel.h compares at load time
set -euo pipefail
export LC_ALL=C
kdir=$1 out=$2 given=${3-}
STREAMS_MAX=8 # compressed streams of one format that are tried in a file
UNPACKED_MAX=1G
missing_tool=''

die() { echo "claudefs modules: $*" >&2; exit 1; }
config() { sed -n "s/^CONFIG_$1=//p" "$kdir/include/config/auto.conf"; }
uts() { sed -n "s/^#define UTS_$1 \"\(.*\)\"/\1/p" "$kdir"/include/generated/{uts*,compile}.h 2>/dev/null || true; }
offsets() { grep -obaF -e "$2" "$1" | cut -d: -f1 || true; } # FILE BYTES
bytes_at() { dd if="$1" bs=1M iflag=skip_bytes,count_bytes skip="$2" count="$3" status=none; }
is_nul_at() { [ "$(od -An -tx1 -j "$2" -N1 "$1" 2>/dev/null)" = " 00" ]; }

# Copies the largest BTF blob in FILE to DEST. Looking for its header, instead of the section .BTF,
# also works for images that are not ELF. Source: Linux, Documentation/bpf/btf.rst.
copy_btf() { # FILE DEST
	local at header type_off type_len str_off str_len size best_at=0 best_size=0
	for at in $(offsets "$1" $'\x9f\xeb\x01') $(offsets "$1" $'\xeb\x9f\x01'); do
		read -r header type_off type_len str_off str_len <<<"$(od -An -v -w20 -tu4 -j $((at + 4)) -N20 "$1")"
		size=$((header + str_off + str_len))
		((header >= 24 && header <= 256 && type_off == 0 && str_off >= type_len && size > best_size)) || continue
		if is_nul_at "$1" $((at + size - 1)); then best_at=$at best_size=$size; fi
	done
	((best_size)) && bytes_at "$1" "$best_at" "$best_size" >"$2"
}

# Runs COMMAND... on FILE, and then on each compressed stream in it, until it succeeds. This covers
# bzImage, Image.gz, EFI zboot, unified kernel images and compressed modules.
try_unpacked() { # FILE COMMAND...
	local file=$1 format at
	shift
	[ -r "$file" ] || return 1
	! "$@" "$file" || return 0
	for format in xz:$'\xfd7zXZ' zstd:$'\x28\xb5\x2f\xfd' gzip:$'\x1f\x8b\x08' lz4:$'\x02\x21\x4c\x18'; do
		for at in $(offsets "$file" "${format#*:}" | sed -n "1,${STREAMS_MAX}p"); do
			command -v "${format%%:*}" >/dev/null || { missing_tool=${missing_tool:-${format%%:*}}; break; }
			# The decompressor complains about what follows the stream.
			tail -c "+$((at + 1))" "$file" | "${format%%:*}" -dc 2>/dev/null |
				head -c $UNPACKED_MAX >"$out/unpacked" || true
			! "$@" "$out/unpacked" || return 0
		done
	done
	return 1
}

take_vmlinux() { copy_btf "$1" "$out/kernel/vmlinux"; }
take_fuse() { copy_btf "$1" "$out/fuse.btf"; }
# Several builds may share a release, so the build's number and date must match too, where known.
take_image() { grep -qaF "Linux version $release (" "$1" && grep -qaF -e "$version" "$1" && take_vmlinux "$1"; }
is_running() { [ "$(uname -r)" = "$release" ] && [ "$(uname -v)" = "$version" ]; }
# sysfs files have no reliable size to seek in.
take_running() { is_running && cat "/sys/kernel/btf/$1" >"$out/unpacked" 2>/dev/null && "take_$1" "$out/unpacked"; }

find_vmlinux() {
	local file
	if [ "$given" ]; then
		try_unpacked "$given" take_vmlinux || die "BTF=$given holds no BTF"
		return 0
	fi
	if try_unpacked "$kdir/vmlinux" take_vmlinux || take_running vmlinux; then return 0; fi
	for file in /boot/{vmlinuz,vmlinux,Image}-"$release" "/lib/modules/$release/vmlinuz" \
		/usr/lib/debug/{"boot/vmlinux-$release","lib/modules/$release/vmlinux"}; do
		! try_unpacked "$file" take_image || return 0
	done
	return 1
}

find_fuse() {
	local file
	for file in "$kdir/fs/fuse/fuse.ko" "$(modinfo -k "$release" -n fuse 2>/dev/null)" \
		"/lib/modules/$release"/kernel/fs/fuse/fuse.ko*; do
		! try_unpacked "$file" take_fuse || return 0
	done
	take_running fuse
}

fingerprint() { # NAME FILE
	cksum <"$2" | awk -v name="$1" '{ print "#define " name "_BTF_CKSUM " $1 "u\n#define " name "_BTF_BYTES " $2 }'
}

[ -r "$kdir/include/config/auto.conf" ] || die "$kdir has no kernel headers: install linux-headers or kernel-devel"
release=$(uts RELEASE) version=$(uts VERSION)
[ "$(config DEBUG_INFO_BTF_MODULES)" ] || die "Linux $release has no BTF: install a kernel with CONFIG_DEBUG_INFO_BTF_MODULES"
[ "$(config FUSE_FS)" ] || die "Linux $release has no FUSE: install a kernel with CONFIG_FUSE_FS"
bpftool version >/dev/null 2>&1 || die "bpftool does not run: install bpftool (Ubuntu: linux-tools-$(uname -r))"
pahole --version >/dev/null 2>&1 || die "pahole does not run: install pahole or dwarves"

rm -rf "$out/kernel" "$out/fuse.btf"
mkdir -p "$out/kernel"
trap 'rm -f "$out/unpacked" "$out/new.h"' EXIT
find "$(realpath "$kdir")" -mindepth 1 -maxdepth 1 ! -name vmlinux -exec ln -s -t "$out/kernel" {} +

find_vmlinux || die "no BTF of Linux $release found: install ${missing_tool:-its image (/boot/vmlinuz-$release) or its debug package}"
fingerprint VMLINUX "$out/kernel/vmlinux" >"$out/new.h"
types=("$out/kernel/vmlinux")
if [ "$(config FUSE_FS)" = m ]; then
	missing_tool=''
	find_fuse || die "no fuse.ko with BTF for Linux $release found: install ${missing_tool:-the modules of that kernel}"
	fingerprint FUSE "$out/fuse.btf" >>"$out/new.h"
	types=("$out/fuse.btf" --base-btf "$out/kernel/vmlinux")
fi

! cmp -s "$out/new.h" "$out/kernel_btf.h" || exit 0
bpftool btf dump file "${types[@]}" format c >"$out/vmlinux.h" 2>"$out/bpftool.log" ||
	die "bpftool cannot read the BTF of Linux $release: install a newer bpftool"
mv "$out/new.h" "$out/kernel_btf.h"
