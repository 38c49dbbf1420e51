# targets_lib.sh: runs the parts of a `make bench-*`, each in namespaces of its own.
# The caller sets `name` and `all`, and defines usage.
# shellcheck shell=bash disable=SC2154
export LC_ALL=C PATH=$PATH:/usr/sbin:/sbin
export T_TOP=$PWD T_BIN=${T_BIN:-$PWD/build/release/bin} ROUNDS=${ROUNDS:-3}
# shellcheck source=selftests/lib/aws_env.sh
. selftests/lib/aws_env.sh

choose_parts() { # ARGUMENT...: sets `parts`
	local part
	case ${1-} in -h | --help) usage && exit ;; esac
	[ $# != 0 ] || set -- "${all[@]}"
	for part; do
		[[ $part != *' '* && " ${all[*]} " = *" $part "* ]] ||
			{ echo "bench-$name: unknown part '$part'; see --help" >&2; exit 2; }
	done
	[ "$(id -u)" = 0 ] || { echo "bench-$name: needs root (namespaces)" >&2; exit 1; }
	parts=("$@")
}

isolated() { # PART: its results arrive on descriptor 3
	mkdir -p "$work/$1"
	T_DIR=$work/$1 unshare -m -n -p -f --mount-proc --kill-child \
		"tools/bench/$name.d/$1.sh" 3>&1 >"$work/$1.log" 2>&1 || { tail -n 20 "$work/$1.log" >&2; return 1; }
}

run_parts() { # COMMAND: runs it with each part, and exits
	local part status=0
	work=$(mktemp -d "$PWD/build/bench.XXXXXX")
	trap '[ "${KEEP-}" ] || rm -rf --one-file-system "$work"' EXIT
	trap 'exit 130' INT TERM
	echo "$(nproc) CPUs, Linux $(uname -r), load $(cut -d' ' -f1 /proc/loadavg), $(date -u +%F)"
	for part in "${parts[@]}"; do
		echo
		"$1" "$part" || { echo "bench-$name: $part failed" >&2; status=1; }
	done
	exit $status
}
