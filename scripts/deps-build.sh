# deps-build.sh: how each library of deps.versions is built. A function runs in the unpacked source
# and installs a static library into $prefix. Sourced by deps-libs.sh.
# shellcheck shell=bash disable=SC2086,SC2154 # CC and the flags are lists of words; the caller sets prefix

hardening='-U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2'

compile() { # OPTION...: the files that standard input names
	xargs -n 4 -P "$(nproc)" $CC -std=gnu11 -O2 -g1 -fPIC ${CPPFLAGS-} $hardening "$@" -c
}
keep_licenses() { install -Dm644 -t "$prefix/licenses/$1" "${@:2}"; } # SOURCE FILE...

build_liburing() { # it installs the shared library too unless told not to
	local make=(env CPPFLAGS="${CPPFLAGS-} $hardening" make AR="$AR" ENABLE_SHARED=0)
	./configure --cc="$CC" --prefix="$prefix" --libdir="$prefix/lib" --includedir="$prefix/include" &&
		"${make[@]}" -C src -j"$(nproc)" && "${make[@]}" -C src install && make liburing.pc &&
		install -Dm644 liburing.pc "$prefix/lib/pkgconfig/liburing.pc" &&
		keep_licenses liburing LICENSE COPYING
}

meson_cross_file() { # CPU
	printf "[binaries]\nc = [%s]\nar = '%s'\npkgconfig = '%s'\n" "$(printf "'%s', " $CC)" "$AR" "$PKG_CONFIG"
	printf "[host_machine]\nsystem = 'linux'\ncpu_family = '%s'\ncpu = '%s'\nendian = 'little'\n" \
		"${1/powerpc64le/ppc64}" "$1"
	printf "[built-in options]\nc_args = [%s]\nc_link_args = [%s]\n" "$(printf "'%s', " $CPPFLAGS ${CFLAGS-})" \
		"$(printf "'%s', " -pthread ${LDFLAGS-})"
}
build_fuse3() {
	local cpu options=(-Dutils=false -Dexamples=false -Dtests=false -Duseroot=false)
	# A PKG_CONFIG_SYSROOT_DIR would be prepended to the paths of our liburing, so they are also given here.
	export CPPFLAGS="-g1 -I$prefix/include ${CPPFLAGS-} $hardening" LDFLAGS="-L$prefix/lib ${LDFLAGS-}"
	export PKG_CONFIG_PATH=$prefix/lib/pkgconfig${PKG_CONFIG_PATH:+:$PKG_CONFIG_PATH}
	if grep -q enable-custom-io meson_options.txt; then options+=(-Denable-custom-io=true); fi
	cpu=$($CC -dumpmachine | cut -d- -f1)
	if [ "${cpu/powerpc/ppc}" != "$(uname -m)" ] || [ "${SYSROOT-}" ]; then
		meson_cross_file "$cpu" >cross.ini
		options+=(--cross-file cross.ini --pkg-config-path "${PKG_CONFIG_PATH//:/,}")
	fi
	meson setup b --prefix="$prefix" --libdir=lib --buildtype=plain -Doptimization=2 -Ddefault_library=static "${options[@]}" &&
		ninja -C b && meson install -C b --no-rebuild && keep_licenses fuse3 LICENSE LGPL2.txt
}

# libbpf only loads programs and wraps system calls, so it is optimized for the time of its build.
build_libbpf() { # without its -Werror, which newer compilers and C libraries trip
	CFLAGS="-g1 -Og -std=gnu89 -fPIC ${CPPFLAGS-} $hardening" make -C src -j"$(nproc)" CC="$CC" AR="$AR" \
		BUILD_STATIC_ONLY=1 PREFIX="$prefix" LIBDIR="$prefix/lib" install install_uapi_headers &&
		keep_licenses libbpf LICENSE*
}

build_raft() { # the core only: no libuv, no lz4; with the v0 API (struct raft_io)
	sed 's/@enable_v0@/yes/' include/raft.h.in >include/raft.h && grep -q '^struct raft_io$' include/raft.h &&
		find src -name '*.c' ! -name 'uv*' | compile -DV0_ENABLED && $AR rcs "$prefix/lib/libraft.a" ./*.o &&
		install -m644 include/raft.h "$prefix/include" && keep_licenses raft LICENSE
}

build_lmdb() {
	cd libraries/liblmdb && echo mdb.c midl.c | compile -pthread && $AR rcs "$prefix/lib/liblmdb.a" mdb.o midl.o &&
		install -m644 lmdb.h "$prefix/include" && keep_licenses lmdb LICENSE COPYRIGHT
}
