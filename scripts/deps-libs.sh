#!/bin/bash
# deps-libs.sh: provides the libraries of deps.versions in DEPS (build/deps), and writes deps.mk there.
#
# An installed library is used if pkg-config finds a suitable one, unless PINNED=1. The others are
# built as static libraries, with their licences in DEPS/licenses. DEPS/versions records the choice.
# CC, AR, SYSROOT, CPPFLAGS, CFLAGS, LDFLAGS, PKG_CONFIG and PKG_CONFIG_* select another target, which
# needs a DEPS of its own. DEPS_CACHE (build/dl) keeps the downloads.
set -euo pipefail
cd "$(dirname "$0")/.."
export LC_ALL=C
unset DESTDIR MAKEFLAGS PREFIX LIBDIR INCLUDEDIR # those of `make install` are not for the libraries
say() { echo "deps: $*"; }
die() { say "$@" >&2 && exit 1; }
. scripts/deps-pin.sh
. scripts/deps-build.sh
. scripts/debian-source.sh

DEPS=${DEPS:-build/deps} PINNED=${PINNED:-0}
prefix=$(realpath -ms "$DEPS") dl=$(realpath -ms "${DEPS_CACHE:-build/dl}")
[[ $prefix != *[[:space:]]* ]] || die "the libraries do not build below a path with white space: move the checkout"
export CC=${CC:-${GCC:-gcc}} AR=${AR:-ar} PKG_CONFIG=${PKG_CONFIG:-pkg-config}
if [ "${SYSROOT-}" ]; then
	CC+=" --sysroot=$(realpath "$SYSROOT")"
	export PKG_CONFIG_LIBDIR=${PKG_CONFIG_LIBDIR:-$SYSROOT/usr/lib64/pkgconfig:$SYSROOT/usr/lib/pkgconfig}
fi
[ "$(scripts/compiler.sh)" != gcc ] || hardening+=" -fzero-init-padding-bits=all"
patches=$(realpath "${DEPS_PATCHES:-scripts/deps.patches}")
hash=$(cat scripts/{deps-libs,deps-build}.sh "$patches"/*.patch "$PINS" | sha256sum)

# ---- installed libraries ----------------------------------------------------------------------------------
installed_version() { "$PKG_CONFIG" --modversion "$1" 2>/dev/null; }
links() { # SOURCE HEADER STATEMENTS
	# shellcheck disable=SC2046,SC2086 # lists of words
	printf '#include <%s>\nint main(void) { %s; }\n' "$2" "$3" |
		$CC -D_GNU_SOURCE -DFUSE_USE_VERSION=318 ${CPPFLAGS-} ${LDFLAGS-} -xc - \
			$("$PKG_CONFIG" --cflags --libs "$1") -o "$prefix/src/probe" 2>/dev/null
}
# A version number does not tell how a library was configured.
has_features() { # SOURCE
	case $1 in
	libbpf) links libbpf bpf/libbpf.h 'return libbpf_major_version() + BPF_SKB_CLOCK_TAI' ;; # Linux 6.11
	raft) false ;; # it needs its patch
	lmdb) links lmdb lmdb.h 'return !mdb_version(0, 0, 0)' ;;
	liburing) links liburing liburing.h 'return io_uring_major_version()' ;;
	fuse3) # with io_uring, and with the same liburing as ours
		grep -q '^liburing .* installed$' "$prefix/versions" &&
			grep -qas io_uring_queue_init "$("$PKG_CONFIG" --variable=libdir fuse3)/libfuse3.so" &&
			links fuse3 fuse_lowlevel.h 'return fuse_session_custom_io(0, 0, 0, 0)'
		;;
	esac
}
is_installed() { grep -q "^$1 .* installed$" "$prefix/versions"; }

choose_installed() {
	local name version
	for name in $(pin_sources); do
		if version=$(installed_version "$name") && pin_allows "$name" "$version" && has_features "$name"; then
			say "$name $version, installed"
			echo "$name $version installed" >>"$prefix/versions"
		fi
	done
}

# ---- libraries from source --------------------------------------------------------------------------------
apply_patch() { # SOURCE
	[ ! -e "$patches/$1.patch" ] || patch -p1 --fuzz=0 --forward --batch <"$patches/$1.patch"
}
build_from() { # SOURCE VERSION ORIGIN: in $prefix/src/SOURCE
	(cd "$prefix/src/$1" && set -x && apply_patch "$1" && "build_$1") >>"$prefix/$1.log" 2>&1 || return
	say "$1 $2"
	echo "$*" >>"$prefix/versions"
}

# Debian's archive drops superseded versions. apt's signatures vouch for a newer one.
build_fallback() { # SOURCE
	local name=$1 version apt=$prefix/src/$1.apt
	command -v dpkg-source >/dev/null && [ -e "$DEBIAN_KEYRING" ] || return
	debian_lists "$apt" trixie forky sid >>"$prefix/$name.log" 2>&1 ||
		say "warning: Debian's mirror did not answer in full"
	# shellcheck disable=SC2046 # a list of versions
	for version in $(pin_candidates "$name" $(own_apt "$apt" apt-cache showsrc --only-source "$name" |
		sed -n 's/^Version: //p')); do
		rm -rf "$prefix/src/$name"
		(cd "$apt" && own_apt "$apt" apt-get source --only-source -d "$name=$version" &&
			dpkg-source --no-check -x "${name}_${version#*:}.dsc" "../$name") >>"$prefix/$name.log" 2>&1 &&
			build_from "$name" "$version" fallback && return
		say "$name $version could not be fetched or built, see $DEPS/$name.log"
	done
	return 1
}

provide() { # SOURCE
	local name=$1 archive
	if is_installed "$name"; then return; fi
	if archive=$(pin_fetch "$name" "$dl"); then
		mkdir "$prefix/src/$name"
		tar -xf "$archive" -C "$prefix/src/$name" --strip-components=1 --no-same-owner &&
			build_from "$name" "$(pin_tested "$name")" pinned && return
		tail -n 5 "$prefix/$name.log" >&2
		die "$name does not build, see $DEPS/$name.log"
	fi
	[ "$PINNED" = 1 ] || ! build_fallback "$name" || return 0
	no_archive "$name"
}
no_archive() { die "no source of $1 $(pin_tested "$1"): save $(pin_field 6 "$1") as $dl/$(pin_archive "$1")"; }

# ---- what the Makefile includes ---------------------------------------------------------------------------
# A static library has its whole path, so that no shared one of the system can win.
link_flags() { # SOURCE
	if is_installed "$1"; then "$PKG_CONFIG" --libs "$1" | xargs; else echo "$DEPS/lib/lib${1#lib}.a"; fi
}
# The other libraries are linked by name. These are the modules that are not in the default paths.
relocated_modules() {
	local module
	for module in libisal libxxhash inih jansson gnutls libcurl expat libmicrohttpd numa libnvme mount \
		blkid libelf zlib libzstd libnghttp2 libprotobuf-c librdmacm cmocka libacl; do
		[[ $("$PKG_CONFIG" --variable=prefix $module 2>/dev/null) =~ (^|/usr)/?$ ]] || echo $module
	done
}
write_deps_mk() {
	local module flag cflags="-isystem $DEPS/include -isystem $DEPS/include/fuse3" ldflags=
	for module in $(awk '$3 == "installed" {print $1}' "$prefix/versions") $(relocated_modules); do
		for flag in $("$PKG_CONFIG" --cflags-only-I --libs-only-L "$module" 2>/dev/null); do
			[[ $flag != -I*/fuse3 || $flag = */usr/include/fuse3 ]] || cflags+=" -isystem $(dirname "${flag#-I}")"
			case $flag in
			-I*/usr/include) ;;
			-I*) [[ "$cflags " = *" ${flag#-I} "* ]] || cflags+=" -isystem ${flag#-I}" ;;
			*) [[ "$ldflags " = *" $flag "* ]] || ldflags+=" $flag" ;;
			esac
		done
	done
	cat >"$prefix/deps.mk" <<-END
		DEPS_CFLAGS := $cflags
		DEPS_LDFLAGS :=$ldflags
		DEPS_URING := $(link_flags liburing)
		DEPS_LMDB := $(link_flags lmdb)
		DEPS_LIBS := $(link_flags fuse3) \$(DEPS_URING) $(link_flags libbpf) $(link_flags raft)
		DEPS_PINNED := $(all_pinned && echo 1)
	END
}

all_pinned() { ! grep -qv ' pinned$' "$prefix/versions"; }
is_current() {
	local name version origin
	[ "$(cat "$prefix/stamp-libs" 2>/dev/null)" = "$hash" ] && [ -s "$prefix/deps.mk" ] || return
	[ "$PINNED" != 1 ] || all_pinned || return
	while read -r name version origin; do
		[ "$origin" != installed ] || [ "$(installed_version "$name")" = "$version" ] || return
	done <"$prefix/versions"
}

rebuild() {
	local name pid pids=() failed=
	if [ "$PINNED" = 1 ]; then # before working libraries are removed
		for name in $(pin_sources); do pin_fetch "$name" "$dl" >/dev/null || no_archive "$name"; done
	fi
	rm -rf "${prefix:?}"/{include,lib,licenses,src,stamp-libs,deps.mk,*.log}
	mkdir -p "$prefix"/{include,lib/pkgconfig,src}
	: >"$prefix/versions"
	[ "$PINNED" = 1 ] || choose_installed
	for name in $(pin_sources); do
		case $name in
		fuse3) continue ;; # it needs liburing
		liburing) (provide liburing && provide fuse3) & ;;
		*) provide "$name" & ;;
		esac
		pids+=($!)
	done
	for pid in "${pids[@]}"; do wait "$pid" || failed=1; done
	[ -z "$failed" ] || exit 1
	[ ! -e "$prefix/lib/libfuse3.a" ] || grep -qa io_uring_queue_init "$prefix/lib/libfuse3.a" ||
		say "warning: this libfuse came out WITHOUT io_uring: mounts will use /dev/fuse only"
	rm -rf "$prefix/src"
	write_deps_mk
	echo "$hash" >"$prefix/stamp-libs"
}

if ! is_current; then
	[ ! -L "$prefix" ] || rm "$prefix" # a link to the libraries of another checkout, which still needs them
	mkdir -p "$prefix"
	exec 9>"$prefix/lock"
	flock -w 900 9 || die "another process has held $prefix/lock for 15 minutes"
	is_current || rebuild
fi
touch "$prefix/deps.mk"
pin_report "$prefix/versions" >&2
