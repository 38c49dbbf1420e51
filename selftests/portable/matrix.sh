# matrix.sh: compiles the pinned libraries and every source with another gcc and other system headers.
# The toolchains come from conda-forge and Debian unstable, and are kept in build/dl/matrix. The
# objects are kept in B/matrix, so that a second run compiles only what has changed.
# shellcheck shell=bash
matrix_dl=$(realpath -m "$T_TOP/build/dl/matrix")
die() { not_ok "$*" && exit 1; }
# shellcheck source=scripts/debian-source.sh
. "$T_TOP/scripts/debian-source.sh"

# matrix_once NAME COMMAND...: unless it has been done, runs the command with a new directory as its last argument.
matrix_once() {
	local dir=$matrix_dl/$1
	mkdir -p "$matrix_dl"
	(
		flock -w 1800 9 || exit
		[ -e "$dir/stamp" ] || { rm -rf "$dir" && "${@:2}" "$dir" >"$dir.log" 2>&1 && touch "$dir/stamp"; }
	) 9>"$dir.lock" || { not_ok "$1 is fetched" "$(tail -n 5 "$dir.log")"; exit 1; }
}
conda_create() { timeout 900 micromamba create -q -y -c conda-forge -p "${@: -1}" "${@:1:$#-1}"; } # ARGUMENT... DIR

debian_unstable_sysroot() { # DIR
	local deb mirror
	mirror=$(apt_mirror Debian) || return
	echo "deb [signed-by=$DEBIAN_KEYRING] $mirror sid main" | own_lists "$1/apt" &&
		(cd "$1/apt" && own_apt "$1/apt" apt-get download {libc6,libc6-dev,linux-libc-dev}/sid) || return
	for deb in "$1"/apt/*.deb; do dpkg-deb -x "$deb" "$1" || return; done
	rm -r "$1/apt"
	# This gcc knows nothing of multiarch directories.
	cp -rL "$1"/usr/include/*-linux-gnu/{bits,gnu,sys,*.h} "$1/usr/include/$(uname -m)-linux-gnu/asm" "$1/usr/include" &&
		ln -s usr/lib usr/lib64 "$1" && cp -an "$1/usr/lib/$(uname -m)-linux-gnu"/* "$1/usr/lib64"
}

# RHEL's headers of Linux 5.14 have years of backports. These are Debian 11's of Linux 5.10, with
# those additions of 5.11 to 5.14 that ClaudeFS uses.
mainline_headers() { # DIR
	local mirror include=$1/usr/include
	mirror=$(apt_mirror Debian) || return
	echo "deb [signed-by=$DEBIAN_KEYRING] $mirror bullseye main" | own_lists "$1/apt" &&
		(cd "$1/apt" && own_apt "$1/apt" apt-get download linux-libc-dev/bullseye) &&
		dpkg-deb -x "$1"/apt/*.deb "$1" && rm -r "$1/apt" && mv "$include"/*-linux-gnu/asm "$include" || return
	sed -i '/^struct fuse_setxattr_in {/,/^}/s/^}/uint32_t setxattr_flags, padding; }/' "$include/linux/fuse.h"
	printf '#define %s\n' 'FUSE_SETXATTR_ACL_KILL_SGID 1' 'FUSE_COMPAT_SETXATTR_IN_SIZE 8' 'FUSE_DEV_IOC_MAGIC 229' \
		'FUSE_SETXATTR_EXT (1 << 29)' 'FUSE_SYNCFS 50' >>"$include/linux/fuse.h"
	echo '#define __NR_mount_setattr 442' >>"$include/asm/unistd.h"
	cat >>"$include/linux/mount.h" <<-'END'
		#ifndef MOUNT_ATTR_IDMAP
		#define MOUNT_ATTR_IDMAP 0x100000
		#define MOUNT_ATTR_NOSYMFOLLOW 0x200000
		struct mount_attr { unsigned long long attr_set, attr_clr, propagation, userns_fd; };
		#endif
	END
	cat >>"$include/linux/tls.h" <<-'END'
		#ifndef TLS_CIPHER_CHACHA20_POLY1305
		#define TLS_CIPHER_CHACHA20_POLY1305 54
		struct tls12_crypto_info_chacha20_poly1305 {
			struct tls_crypto_info info;
			unsigned char iv[12], key[32], salt[0], rec_seq[8];
		};
		#endif
	END
}

# matrix_mainline: after matrix_prepare, replaces the sysroot by one with these headers.
matrix_mainline() {
	matrix_once "mainline-${matrix_b##*-}" with_mainline_headers "$matrix_sysroot"
	matrix_sysroot=$matrix_dl/mainline-${matrix_b##*-}
	is "$(matrix_macro linux/version.h RHEL_MAJOR)" RHEL_MAJOR "the kernel's headers are not RHEL's"
}
with_mainline_headers() { # SYSROOT DIR
	cp -al "$1" "$2" && rm -r "$2"/usr/include/{asm,asm-generic,linux} && mainline_headers "$2/kernel" &&
		mv "$2"/kernel/usr/include/{asm,asm-generic,linux} "$2/usr/include"
}

# The other libraries' headers are the host's. Only they are visible, and none of its C library.
matrix_host_headers() { # DIR
	local header module
	mkdir -p "$1"/{sys,pkgconfig}
	for header in /usr/include/{acl,blkid,cmocka.h,expat*.h,gelf.h,gnutls,infiniband,ini.h,isa-l*,jansson*.h,libelf.h} \
		/usr/include/{libmount,libnvme.h,microhttpd.h,nghttp2,numa*.h,nvme,protobuf-c,rdma,xxh*.h,zconf.h,zlib.h,zstd*.h} \
		/usr/include/{,*-linux-gnu/}curl; do
		[ ! -e "$header" ] || ln -sfn "$header" "$1"
	done
	ln -sf /usr/include/sys/acl.h "$1/sys"
	for module in numa libelf zlib; do printf 'Name: %s\nDescription: headers\nVersion: 1\n' $module >"$1/pkgconfig/$module.pc"; done
}

matrix_macro() { echo "$2" | "$matrix_cc" --sysroot="$matrix_sysroot" "${matrix_flags[@]}" -E -P -include "$1" - | tail -n 1; }

# matrix_prepare GCC GLIBC [CURL]: GLIBC is a version that conda-forge has, or "newest".
matrix_prepare() {
	command -v micromamba >/dev/null || skip_all "needs micromamba"
	[ "$2" != newest ] || apt_mirror Debian >/dev/null || skip_all "needs Debian's archive"
	matrix_b=${T_BIN%/release/bin}/matrix/gcc$1-glibc-$2
	matrix_flags=(-idirafter "$matrix_b/include")
	matrix_once "gcc$1" conda_create "gcc_impl_linux-$(uname -m | sed s/x86_64/64/)=$1"
	matrix_cc=$matrix_dl/gcc$1/bin/$(uname -m)-conda-linux-gnu-gcc
	if [ "$2" = newest ]; then
		matrix_once glibc-newest debian_unstable_sysroot
		matrix_sysroot=$matrix_dl/glibc-newest
	else
		matrix_once "glibc-$2" conda_create "sysroot_linux-$(uname -m | sed s/x86_64/64/)=$2"
		matrix_sysroot=$matrix_dl/glibc-$2/$(uname -m)-conda-linux-gnu/sysroot
		is "$(matrix_macro features.h __GLIBC_MINOR__)" "${2#2.}" "the headers are those of glibc $2"
	fi
	if [ "${3-}" ]; then
		matrix_once "curl-$3" conda_create --no-deps "libcurl=$3"
		matrix_flags+=(-isystem "$matrix_dl/curl-$3/include")
		is "$(matrix_macro curl/curlver.h LIBCURL_VERSION_MINOR)" "${3#*.}" "and of libcurl $3"
	fi
	matrix_host_headers "$matrix_b/include"
	is "$(matrix_macro stddef.h __GNUC__)" "$1" "the compiler is gcc $1"
}

matrix_compile() { # SETTING...: for make
	try "every source compiles without a warning" env -u MAKEFLAGS -u MAKELEVEL -u DEPS \
		PKG_CONFIG_LIBDIR="$matrix_b/include/pkgconfig" make -k -C "$T_TOP" B="$matrix_b" VARIANT=release DEBUG_INFO=-g0 \
		CC="$matrix_cc" SYSROOT="$matrix_sysroot" CPPFLAGS="${matrix_flags[*]}" Q=@ say= "$@" objects
}
