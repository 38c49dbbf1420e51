# library.sh: builds programs against libclaudefs as an application does. Source it after tap.sh.
# shellcheck shell=bash
#
#   library_install               `make install` below $T_DIR, for the following builds
#   library_use_asan              the following builds use the sanitized library instead
#   library_build NAME SOURCE...  compiles $T_DIR/NAME with the flags of pkg-config alone

library_cflags=()

library_make_install() {
	(unset MAKEFLAGS MFLAGS MAKELEVEL &&
		make -C "$T_TOP" B="${T_BIN%/release/bin}" PREFIX="$T_DIR/usr" MOUNTDIR="$T_DIR/usr/sbin" install)
}
library_install() {
	try "make install" library_make_install || exit
	export PKG_CONFIG_PATH=$T_DIR/usr/lib/pkgconfig
}
library_use_asan() {
	export PKG_CONFIG_PATH=${T_BIN%/release/bin}/asan/lib/pkgconfig
	library_cflags=("-fsanitize=address,undefined" -fno-sanitize-recover=all)
}
library_build() {
	local name=$1 flags
	shift
	read -ra flags < <(pkg-config --cflags --libs claudefs)
	try "$name builds with pkg-config" "${GCC:-gcc}" -std=gnu23 -D_GNU_SOURCE -g -Wall -Wextra -Werror -pthread \
		"${library_cflags[@]}" "$@" "${flags[@]}" -Wl,-rpath,"$(pkg-config --variable=libdir claudefs)" \
		-o "$T_DIR/$name" || exit
}
