#!/bin/bash
# The pinned libraries and every source compile with the C library and kernel headers of Debian unstable.
# Those headers are kept in build/dl/newest-glibc, and the objects in B/newest-glibc.
# lane: portable
# timeout: 2400
# net: host
# needs: nothing
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/scripts/debian-source.sh"
sysroot=$(realpath -m "$T_TOP/build/dl/newest-glibc") out=${T_BIN%/release/bin}/newest-glibc
mirror=$(apt_mirror Debian) || skip_all "needs Debian's archive"

fetch_sysroot() {
	local deb apt=$sysroot/apt triplet
	triplet=$(uname -m)-linux-gnu
	rm -rf "$sysroot"
	echo "deb [signed-by=$DEBIAN_KEYRING] $mirror sid main" | own_lists "$apt" &&
		(cd "$apt" && own_apt "$apt" apt-get download {libc6,libc6-dev,linux-libc-dev}/sid) || return
	for deb in "$apt"/*.deb; do dpkg-deb -x "$deb" "$sysroot" || return; done
	rm -r "$apt"
	# The compiler may know nothing of multiarch directories.
	cp -rL "$sysroot/usr/include/$triplet"/{asm,bits,gnu,sys,*.h} "$sysroot/usr/include" &&
		ln -s usr/lib usr/lib64 "$sysroot" && cp -an "$sysroot/usr/lib/$triplet"/* "$sysroot/usr/lib64" &&
		touch "$sysroot/stamp"
}

# The other libraries' headers are the host's. Only they are visible, and none of its C library.
link_host_headers() { # DIR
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

[ -e "$sysroot/stamp" ] || try "the headers are fetched" fetch_sysroot || exit 1
link_host_headers "$out/include"
minor=$(echo __GLIBC_MINOR__ | "${GCC:-gcc}" --sysroot="$sysroot" -E -P -include features.h - | tail -n 1)
try "they are those of glibc 2.43 or later" test "$minor" -ge 43
try "every source compiles without a warning" env -u MAKEFLAGS -u MAKELEVEL -u DEPS \
	PKG_CONFIG_LIBDIR="$out/include/pkgconfig" make -k -C "$T_TOP" B="$out" VARIANT=release DEBUG_INFO=-g0 \
	SYSROOT="$sysroot" CPPFLAGS="-idirafter $out/include" COMPLETE=1 Q=@ say= objects
done_testing
