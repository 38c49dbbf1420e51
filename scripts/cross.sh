#!/bin/bash
# cross.sh ARCH [TARGET...]: builds for arm64 or ppc64el on an x86_64 machine, in build/cross/ARCH.
#
# A TARGET is a goal of make (`all` by default), or a path below the release directory, such as
# bin/claudefsd. The compiler is CLANG. Debian 12's binutils and libraries are unpacked below build/dl/vm.
set -euo pipefail
cd "$(dirname "$0")/.."
. selftests/vm/machine/arch.sh
if ! arch_select "${1-}" || [ "$arch" = amd64 ]; then
	echo "usage: scripts/cross.sh arm64|ppc64el [TARGET...]" >&2
	exit 2
fi
shift
command -v "${CLANG:-clang-22}" >/dev/null || scripts/deps.sh gate
selftests/vm/machine/setup.sh "cc-$arch" "root-$arch"
vm=${VM_CACHE:-build/dl/vm}
tools=$(realpath "$vm/cc-$arch")/usr root=$(realpath "$vm/root-$arch") out=build/cross/$arch

wrap() { # NAME COMMAND...: binutils are not installed, so they must be told where their libraries are
	printf '#!/bin/bash\nLD_LIBRARY_PATH=%q exec %s "$@"\n' "$tools/lib/x86_64-linux-gnu" \
		"$(printf '%q ' "${@:2}")" >"$out/bin/$1.$$"
	chmod +x "$out/bin/$1.$$"
	mv "$out/bin/$1.$$" "$out/bin/$1"
}
mkdir -p "$out/bin"
options=()
# With the other type of long double, clang 22 crashes in libbpf. ClaudeFS does not use that type.
[ "$arch" != ppc64el ] || options=(-mabi=ieeelongdouble -Wno-unsupported-abi)
wrap cc "$(command -v ccache || echo env)" "${CLANG:-clang-22}" --target="$arch_triplet" -Qunused-arguments \
	--gcc-install-dir="$tools/lib/gcc-cross/$arch_triplet/12" -B"$tools/$arch_triplet/bin" -L"$tools/$arch_triplet/lib" "${options[@]}"
wrap ar "$tools/bin/$arch_triplet-ar"

export PKG_CONFIG_LIBDIR=$root/usr/lib/$arch_triplet/pkgconfig:$root/usr/share/pkgconfig PKG_CONFIG_PATH=
goals=()
for target; do
	if [[ $target = */* ]]; then goals+=("$out/release/$target"); else goals+=("$target"); fi
done
exec make --no-print-directory -j"$(nproc)" VARIANT=release B="$out" DEPS="$out/deps" SYSROOT="$root" \
	CC="$PWD/$out/bin/cc" AR="$PWD/$out/bin/ar" "${goals[@]}"
