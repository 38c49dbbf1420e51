#!/bin/bash
# deps.sh [gate|test]: brings a fresh Debian 12 or 13 to where ClaudeFS builds, and where the gate or all tests run.
#
# What the distribution has and is new enough comes from its packages. liburing, libfuse, libbpf and raft
# do not, so they are built as static libraries, from Debian *source* packages of newer suites, into
# build/deps, at the versions in scripts/deps.versions. Those suites are read through apt lists of our own below build/dl: the system's lists, its
# suites and its libc stay as they are. apt's signatures vouch for every source. Nothing is built twice:
# build/deps/stamp-libs holds the hash of the part of this script that builds libraries, stamp-packages* that of
# all of it: another package makes nobody build libraries again.
set -euo pipefail
cd "$(dirname "$0")/.."
export LC_ALL=C DEBIAN_FRONTEND=noninteractive PATH=$PATH:/usr/sbin:/sbin
unset DESTDIR MAKEFLAGS # those of `make install` are not for the libraries

packages=(gcc make clang libclang-rt-dev libc6-dev linux-libc-dev meson ninja-build pkg-config dpkg-dev
	ca-certificates liblmdb-dev libisal-dev libcmocka-dev libinih-dev libjansson-dev libxxhash-dev libzstd-dev libnuma-dev
	libelf-dev zlib1g-dev libattr1-dev libacl1-dev libnvme-dev libblkid-dev libgnutls28-dev acl attr scdoc fuse3
	libibverbs-dev librdmacm-dev ibverbs-providers libcurl4-gnutls-dev libexpat1-dev libmicrohttpd-dev
	libnghttp2-dev libprotobuf-c-dev libprotobuf-dev protobuf-compiler protobuf-c-compiler libmount-dev)
optional=(clang-19 bpftool)             # BPF programs want them; absent on other releases
gate_packages=(sqlite3 rsync fio git tar util-linux procps iproute2 e2fsprogs attr python3 openssl curl
	clang-format clang-tidy shellcheck python3-markdown-it util-linux-extra)
test_packages=(checkpolicy libnfs-utils postgresql stress-ng xfsprogs btrfs-progs dmsetup iperf3 perftest prometheus chromium chromium-driver
	python3-selenium python3-fsspec) # the other lanes

dl=$PWD/build/dl prefix=$PWD/build/deps
stamp=$prefix/stamp-packages
case ${1-} in
'') ;;
gate) packages+=("${gate_packages[@]}") stamp=$prefix/stamp-packages-gate ;;
test) packages+=("${gate_packages[@]}" "${test_packages[@]}") stamp=$prefix/stamp-packages-test ;;
*) echo "usage: scripts/deps.sh [gate|test]" >&2; exit 2 ;;
esac
hash=$(sha256sum <scripts/deps.sh)
libs_hash=$(sed -n '/^# ---- static libraries/,$p' scripts/deps.sh | cat - scripts/deps.versions | sha256sum)
. scripts/deps-pin.sh
say() { echo "deps: $*"; }
die() { echo "deps: $*" >&2; exit 1; }
[[ $PWD != *[[:space:]]* ]] || die "the libraries do not build below a path with white space: move the checkout"

net=(-qq -o DPkg::Lock::Timeout=600 -o Acquire::Retries=2
	-o Acquire::http::Timeout=20 -o Acquire::https::Timeout=20)
own=(-o Dir::Etc::sourcelist="$dl/apt/list" -o Dir::Etc::sourceparts=- -o Dir::State::Lists="$dl/apt/lists"
	-o Dir::Cache="$dl/apt/cache" -o APT::Sandbox::User=root)
missing() { # the packages of "$@" that are not installed
	comm -13 <(dpkg-query -W -f '${db:Status-Status} ${Package}\n' "$@" 2>/dev/null |
		sed -n 's/^installed //p' | sort) <(printf '%s\n' "$@" | sort -u)
}
libraries_done() { [ "$(cat "$prefix/stamp-libs" 2>/dev/null)" = "$libs_hash" ] && [ -s "$prefix/deps.mk" ]; }
finish() {
	wait
	touch "$prefix/deps.mk"
	pin_report "$prefix/versions" >&2
}
done_already() {
	[ "$(cat "$stamp" 2>/dev/null)" = "$hash" ] && libraries_done && [ -z "$(missing "${packages[@]}")" ]
}

# Debian 12 lacks ruff. Without it, lint leaves Python files out and says so.
if [ "${1-}" ] && [ ! -x "$dl/ruff/bin/ruff" ] && ! command -v ruff >/dev/null && command -v micromamba >/dev/null; then
	mkdir -p "$dl"
	timeout 120 micromamba create -q -y -p "$dl/ruff" -c conda-forge --no-deps ruff=0.16 >"$dl/ruff.log" 2>&1 ||
		say "warning: ruff could not be installed, see $dl/ruff.log"
fi

# The Python environments are fetched beside the rest. Without one, its tests are skipped and say so.
python_envs() {
	scripts/python-env.sh gate && { [ "$1" = gate ] || scripts/python-env.sh test; }
}
if [ "${1-}" ] && command -v micromamba >/dev/null; then
	python_envs "$1" &
fi

done_already && { finish; exit 0; }
mkdir -p "$dl/apt/lists/partial" "$dl/apt/cache/archives/partial" "$prefix/lib"
exec 9>"$dl/lock"
flock -w 900 9 || die "another deps.sh has held $dl/lock for 15 minutes: gave up"
done_already && { finish; exit 0; }

# ---- packages of the distribution ----------------------------------------------------------------------
install_packages() {
	local want p made_policy=
	mapfile -t want < <(missing "${packages[@]}")
	if [ ${#want[@]} -gt 0 ]; then
		[ "$(id -u)" = 0 ] || die "must be root to install: ${want[*]}"
		timeout 200 apt-get "${net[@]}" update || say "warning: apt-get update failed, trying with the lists at hand"
	fi
	for p in "${optional[@]}"; do
		if [ "$(id -u)" = 0 ] && [ "$(missing "$p")" ] && apt-cache show "$p" >/dev/null 2>&1; then want+=("$p"); fi
	done
	[ ${#want[@]} -gt 0 ] || return 0
	say "installing ${#want[@]} packages of the distribution"
	if [ ! -e /usr/sbin/policy-rc.d ]; then # no package may start a service
		printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d
		chmod +x /usr/sbin/policy-rc.d
		made_policy=1
		trap 'rm -f /usr/sbin/policy-rc.d' EXIT
	fi
	if [[ " ${want[*]} " == *" postgresql "* ]]; then # ... nor create a database cluster
		apt_install postgresql-common
		sed -i 's/^#*create_main_cluster.*/create_main_cluster = false/' /etc/postgresql-common/createcluster.conf
	fi
	apt_install "${want[@]}"
	if [ "$made_policy" ]; then rm -f /usr/sbin/policy-rc.d; trap - EXIT; fi
}
apt_install() {
	timeout 1800 apt-get "${net[@]}" install -y --no-install-recommends --no-remove "$@" >"$dl/install.log" 2>&1 </dev/null ||
		{ tail -n 5 "$dl/install.log" >&2; die "apt-get install failed (registry not answering?), see $dl/install.log"; }
}

# ---- static libraries from sources -----------------------------------------------------------------------
# shellcheck disable=SC2016 # apt expands it
source_lists() { # our own lists of source packages, from the mirror the machine already uses
	local mirror ask=(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' 'Created-By: Packages')
	[ -n "$("${ask[@]}")" ] || timeout 200 apt-get "${net[@]}" update || true
	mirror=$("${ask[@]}" | head -n 1)
	[ -n "$mirror" ] || die "apt has no package lists of Debian: the registry did not answer, or /etc/apt names none"
	for suite in trixie forky sid; do
		echo "deb-src [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $suite main"
	done >"$dl/apt/list"
	timeout 200 apt-get "${net[@]}" "${own[@]}" update ||
		say "warning: the Debian registry did not answer in full, trying with the lists at hand"
}

# library NAME: builds it with build_NAME from the first of pin_candidates that builds, and records the version.
library() {
	local name=$1 version available
	mapfile -t available < <(apt-cache "${own[@]}" showsrc --only-source "$name" | sed -n 's/^Version: //p')
	for version in $(pin_candidates "$name" "${available[@]}"); do
		rm -rf "${dl:?}/$name"
		if (cd "$dl" && timeout 600 apt-get "${net[@]}" "${own[@]}" source --only-source -d "$name=$version" &&
			dpkg-source --no-check -x "${name}_${version#*:}.dsc" "$name" &&
			cd "$name" && export PKG_CONFIG_PATH=$prefix/lib/pkgconfig && set -x && "build_$name") >"$dl/$name.log" 2>&1; then
			say "$name $version"
			echo "$name $version" >>"$prefix/versions"
			return
		fi
		say "$name $version could not be fetched or built ($dl/$name.log), trying the next version"
	done
	tail -n 3 "$dl/$name.log" >&2 2>/dev/null || true
	die "no source of $name >= $(pin_minimum "$name") could be had: did the registry answer?"
}
jobs=$(nproc)
fortify=(-U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2)
export CPPFLAGS="${fortify[*]}"
build_liburing() { # its install makes the shared library too unless told not to, and then that one wins
	./configure --prefix="$prefix" --libdir="$prefix/lib" --includedir="$prefix/include" &&
		make -C src -j"$jobs" ENABLE_SHARED=0 && make ENABLE_SHARED=0 -C src install && make liburing.pc &&
		install -Dm644 liburing.pc "$prefix/lib/pkgconfig/liburing.pc"
}
build_fuse3() { # the custom-io switch is newer than 3.17, where it is always on
	local custom=
	if grep -q enable-custom-io meson_options.txt; then custom=-Denable-custom-io=true; fi
	meson setup b --prefix="$prefix" --libdir=lib --buildtype=release --debug -Ddefault_library=static -Dutils=false \
		-Dexamples=false -Dtests=false -Duseroot=false $custom && ninja -C b && meson install -C b --no-rebuild
}
build_libbpf() {
	make -C src -j"$jobs" BUILD_STATIC_ONLY=1 PREFIX="$prefix" LIBDIR="$prefix/lib" install install_uapi_headers
}
build_raft() { # the core and its test fixture only: no libuv, no lz4; with the v0 API (struct raft_io)
	sed 's/@enable_v0@/yes/' include/raft.h.in >include/raft.h &&
		find src -name '*.c' ! -name 'uv*' -print0 | xargs -0 -n 4 -P "$jobs" gcc -std=gnu11 -O2 -g -fPIC "${fortify[@]}" -DV0_ENABLED -c &&
		ar rcs libraft.a ./*.o && install -Dm644 libraft.a "$prefix/lib/libraft.a" &&
		install -Dm644 include/raft.h "$prefix/include/raft.h" &&
		install -Dm644 include/raft/fixture.h "$prefix/include/raft/fixture.h" &&
		printf 'Name: raft\nDescription: Raft, core only\nVersion: %s\nLibs: -L%s -lraft\nCflags: -I%s\n' \
			"$(sed -n 's/^AC_INIT(\[raft\], \[\(.*\)\])/\1/p' configure.ac)" "$prefix/lib" "$prefix/include" \
			>"$prefix/lib/pkgconfig/raft.pc"
}

# ---- what the Makefile includes ------------------------------------------------------------------------------
write_deps_mk() { # whole paths of the static libraries, so that no shared one of the system can win
	local name cflags="-isystem build/deps/include -isystem build/deps/include/fuse3" libs=
	for name in fuse3 uring bpf raft; do libs+=" build/deps/lib/lib$name.a"; done
	printf 'DEPS_CFLAGS := %s\nDEPS_LIBS :=%s\n' "$cflags" "$libs" >"$prefix/deps.mk"
}

install_packages
if ! libraries_done; then
	say "building liburing, libfuse, libbpf and raft (about a minute)"
	rm -rf "${prefix:?}/include" "${prefix:?}/lib" "$prefix/versions" "$prefix/stamp-libs"
	mkdir -p "$prefix/lib/pkgconfig"
	source_lists
	library libbpf & pids=($!)
	library raft & pids+=($!)
	(library liburing && library fuse3) & pids+=($!)
	for pid in "${pids[@]}"; do wait "$pid" || failed=1; done
	[ -z "${failed-}" ] || die "not all libraries could be built, see above"
	nm "$prefix/lib/libfuse3.a" 2>/dev/null | grep -q ' T fuse_uring_start$' ||
		say "warning: this libfuse came out WITHOUT io_uring: mounts will use /dev/fuse only"
	grep -q '^struct raft_io$' "$prefix/include/raft.h" 2>/dev/null ||
		die "this raft has no struct raft_io, the interface the server is written to"
	write_deps_mk
	echo "$libs_hash" >"$prefix/stamp-libs"
fi
echo "$hash" >"$stamp"
finish
say "ready: $(cd "$prefix" && echo lib/*.a)"
