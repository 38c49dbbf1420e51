# common.sh: the build that the archive, the RPM packages and the wheel share. It is made in
# B/portable, against the glibc 2.34 and the libraries of env.sh, with every optional part.
# shellcheck shell=bash disable=SC2034 # the variables are for the scripts that source this
set -euo pipefail
cd "$(dirname "$0")/../.."
export LC_ALL=C
unset CPPFLAGS CFLAGS LDFLAGS SYSROOT PKG_CONFIG_PATH PKG_CONFIG_SYSROOT_DIR PYTHONPATH
umask 022
say() { echo "portable: $*" >&2; }
die() { say "$@" && exit 1; }

version=$(sed -n 's/^#define CFS_VERSION "\(.*\)"/\1/p' user/base/version.h)
out=$(realpath -m "${B:-build}")
portable=${B:-build}/portable
built=$portable/release env=$out/portable/env work=$out/portable/work
python=$PWD/build/dl/python-build/bin/python

prepare() { # takes the lock, and provides the environments and an empty $work
	mkdir -p "$portable"
	exec 9>"$portable/lock"
	flock -w 3600 9 || die "another process has held $portable/lock for an hour"
	rm -rf "$work" && mkdir "$work"
	trap 'rm -rf "$work"' EXIT
	scripts/portable/env.sh "$env"
	scripts/python-env.sh build
	[ ! "$env/stamp" -nt "$portable/deps/stamp-libs" ] || rm -rf "$portable/deps" "$built"
}

portable_make() {
	PKG_CONFIG_LIBDIR=$env/lib/pkgconfig make -s --no-print-directory B="$portable" DEPS="$portable/deps" \
		VARIANT=release CC="$env/cc" PINNED=1 COMPLETE=1 "$@" >&2 9>&-
}

# bundle LIBRARIES LICENSES 'STATIC...' ELF...: as bundle.py, and adds the static libraries' licences.
bundle() {
	local name
	mkdir -p "$2"
	echo "Static libraries, from the archives that ClaudeFS's source names in scripts/:" >"$2/INDEX"
	for name in $3; do
		cp -r "$(find "$portable/deps/licenses" "$env/licenses" -maxdepth 1 -name "$name")" "$2"
		awk -v name="$name" '$1 == name {print $1, $2}' scripts/deps.versions scripts/portable/sources >>"$2/INDEX"
	done
	"$python" scripts/portable/bundle.py "$env" "$1" "$2" "${@:4}"
}

stage() { # ROOT [MAKE-ARGUMENT...]: installs everything below ROOT/usr
	local usr=$1/usr programs
	portable_make install "${@:2}" DESTDIR="$1" PREFIX=/usr LIBDIR=/usr/lib64
	mapfile -t programs < <(find "$usr"/{bin,sbin} -type f)
	find "$usr/sbin" -type l -exec ln -sfn ../bin/claudefs {} \;
	bundle "$usr/lib64/claudefs" "$usr/share/licenses/claudefs" "$(cut -d' ' -f1 "$portable/deps/versions" | sort) libinih" \
		"${programs[@]}" "$usr/lib64/libclaudefs.so.1"
	cp LICENSE LICENSES/* "$usr/share/licenses/claudefs"
}
