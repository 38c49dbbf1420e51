#!/bin/bash
# find-tool.sh clang|bpftool: prints the path of one that can build the BPF programs, or fails.
# shellcheck disable=SC2317 # the functions are called by composed names
set -uo pipefail
CLANG_MINIMUM=18

# The highest number in a name comes first, and a plain "clang" last.
clang_candidates() {
	local name
	for name in $(compgen -c clang | grep -E '^clang-?[0-9.]*$' | sort -urV) ${CC:+"${CC%% *}"} cc; do
		type -aP "$name"
	done
	printf '%s\n' /usr/lib{,64}/llvm*/bin/clang /usr/lib/llvm/*/bin/clang | sort -rV
}
clang_works() {
	printf '#if __clang_major__ < %s\n#error\n#endif\n' "$CLANG_MINIMUM" | "$1" -target bpf -mcpu=v3 -xc -S -o /dev/null -
}

# Ubuntu's /usr/sbin/bpftool only works if the tools of the running kernel are installed.
bpftool_candidates() {
	PATH=$PATH:/usr/sbin:/sbin type -aP bpftool
	printf '%s\n' /usr/lib/linux-tools/*/bpftool | sort -rV
}
bpftool_works() { "$1" gen help 2>&1 | grep 'gen skeleton'; }

[[ ${1-} =~ ^(clang|bpftool)$ ]] || { echo "usage: scripts/find-tool.sh clang|bpftool" >&2 && exit 2; }
mapfile -t candidates < <("$1_candidates")
for path in "${candidates[@]}"; do
	if [ -x "$path" ] && "$1_works" "$path" >/dev/null 2>&1; then echo "$path" && exit; fi
done
exit 1
