#!/bin/bash
# conda-gcc.sh: installs conda-forge's GCC 16 in build/dl/gcc, for a system that has none, and prints
# the path to give make as GCC. That compiler uses the system's own headers and libraries.
set -euo pipefail
cd "$(dirname "$0")/.."
die() { echo "conda-gcc: $*" >&2 && exit 1; }
env=$PWD/build/dl/gcc machine=$(uname -m)

install_compiler() {
	local specs
	command -v micromamba >/dev/null || die "install micromamba first"
	rm -rf "$env"
	mkdir -p "${env%/*}"
	timeout 900 micromamba create -q -y -p "$env" --override-channels -c conda-forge \
		"gcc_impl_linux-${machine/x86_64/64}=16" >"$env.log" 2>&1 || die "the installation failed: see $env.log"
	# Programs and packages must not load libraries from the checkout. Only the sanitizers' are there.
	specs=("$env"/lib/gcc/*/*/specs)
	sed -i 's/-rpath [^ }]*//g' "${specs[0]}"
	[ ! -d "/usr/lib/$machine-linux-gnu" ] ||
		printf '\n*multilib:\n.:../lib:%s-linux-gnu ;\n\n' "$machine" >>"${specs[0]}"
	install /dev/stdin "$env/gcc" <<-END
		#!/bin/sh
		case "\$*" in *-fsanitize=*) set -- "\$@" -Wl,-rpath,'$env/lib' ;; esac
		exec '$env/bin/$machine-conda-linux-gnu-gcc' --sysroot=/ "\$@"
	END
}

[ -x "$env/gcc" ] || install_compiler
echo "$env/gcc"
