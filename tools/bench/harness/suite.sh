# suite.sh: the arguments, working directory, namespaces and clean-up of every benchmark.
# A benchmark's own suite.sh declares its parts and sizes. It can replace prepare, which runs with
# the host's network, as well as usage, parse_arguments, run_suite and save_results.
# shellcheck shell=bash
. "$T_TOP/tools/bench/harness/common.sh"
. "$T_TOP/scripts/packages.sh"

export bench QUICK=''
here='' parent=${BENCH_DIR-} namespace='' known_parts='' parts_help='' sizes_help=''
parts=() default_parts=() operands=()
declare -A full_sizes=() quick_sizes=() flags=()

# ---- declarations ----

optional_part() { # NAME TEXT: runs only if it is named
	known_parts+=${known_parts:+,}$1
	parts_help+=$(printf '\n  %-14s %s' "$1" "$2")
}

part() { # NAME TEXT
	optional_part "$@"
	default_parts+=("$1")
}

size() { # VARIABLE DEFAULT QUICK [FLAG]: a default with a space is a list, with a dot a fraction
	full_sizes[$1]=$2 quick_sizes[$1]=$3
	[ $# = 3 ] || flags[$4]=$1
	sizes_help+=$(printf '\n  %-14s %s' "$1${4:+, $4}" "${2:-depends on the part}")
}

numeric_operands() { operands=("$@"); } # VARIABLE...: the sizes that bare numbers set

# ---- arguments ----

summary_of() { sed -n '1s/^# suite.sh: //p' "$1"; }

usage() {
	cat <<-END
		usage: make bench NAME=$bench [ARGS="[--quick] [--dir DIR] [PART...]"] [SIZE=N...]
		Measures $(summary_of "$here/suite.sh")

		Parts:$parts_help

		Sizes and their defaults:${sizes_help:- none}

		--quick uses small sizes, and only shows that the parts run. Temporary state is below DIR,
		and KEEP=1 keeps it. Needs root. A missed target does not affect the exit status.
	END
}

usage_error() {
	say "$*; see --help"
	exit 2
}

export_sizes() {
	local name value number='[1-9][0-9]{0,9}' pattern
	for name in "${!full_sizes[@]}"; do
		value=${full_sizes[$name]}
		case $value in
		'') pattern="($number)?" ;;
		*' '*) pattern="$number( $number)*" ;;
		*.*) pattern="$number(\.[0-9]+)?|0?\.0*$number" ;;
		*) pattern=$number ;;
		esac
		[ -z "$QUICK" ] || value=${quick_sizes[$name]}
		export "$name=${!name:-$value}"
		[[ ${!name} =~ ^($pattern)$ ]] || usage_error "$name must be a positive number"
	done
}

parse_switch() { usage_error "unknown option '$1'"; } # a suite with switches replaces it

parse_arguments() {
	flags[--dir]=parent
	while [ $# != 0 ]; do
		if [[ $1 = -h || $1 = --help ]]; then
			usage && exit
		elif [ "$1" = --quick ]; then
			QUICK=1
		elif [[ $1 =~ ^-[a-z]. ]]; then # a flag with its value attached
			set -- "$1" "${1:0:2}" "${1:2}" "${@:2}"
		elif [[ $1 = -* && ${flags[$1]-} ]]; then
			[ "${2-}" ] || usage_error "$1 needs a value"
			printf -v "${flags[$1]}" %s "$2"
			shift
		elif [[ $1 = -* ]]; then
			parse_switch "$1"
		elif [[ $1 = [0-9]* && ${#operands[@]} != 0 ]]; then
			printf -v "${operands[0]}" %s "$1"
			operands=("${operands[@]:1}")
		elif [[ $1 != *,* ]] && in_list "$1" "$known_parts"; then
			parts+=("$1")
		else
			usage_error "unknown part '$1'"
		fi
		shift
	done
	[ ${#parts[@]} != 0 ] || parts=("${default_parts[@]}")
	export_sizes
}

# ---- preparation ----

prepare() { :; }

is_chosen() { [[ " ${parts[*]} " = *" $1 "* ]]; } # PART

need_base_programs() { # PART
	is_chosen "$1" || return 0
	[ -x "${BASE_BIN-}/claudefsd" ] ||
		usage_error "$1 needs BASE_BIN, the directory of the earlier programs"
	BASE_BIN=$(realpath "$BASE_BIN")
}

# If the download fails, the part fails at its boot, and the other parts still run.
need_vm() { # PART [COMPONENT...]
	is_chosen "$1" || return 0
	"$T_TOP/selftests/vm/machine/setup.sh" qemu guest "${KERNEL:-7}" "${@:2}" >&2 ||
		say "$1: the test VM is not available"
}

make_work_dir() {
	if [ -z "$parent" ]; then
		parent=$T_TOP/build
		"${as_user[@]}" test -x "$parent" || parent=/var/tmp
	fi
	[ -d "$parent" ] || die "$parent is not a directory"
	parent=$(realpath "$parent")
	"${as_user[@]}" test -x "$parent" || die "ordinary users cannot reach $parent: use --dir"
	work=$(mktemp -d "$parent/bench.XXXXXX")
	trap clean_up EXIT
	trap 'exit 130' INT TERM HUP
	chgrp "$USER_ID" "$work"
	chmod 750 "$work"
}

# ---- running ----

# The kernel ends every process of the PID namespace, even if the harness is killed. setsid keeps
# Ctrl-C from reaching the daemons, so that they stop in order.
isolated() { # COMMAND...
	local status=0
	setsid setpriv --pdeathsig KILL \
		unshare --net --mount --pid --fork --mount-proc --kill-child "$@" &
	namespace=$!
	wait "$namespace" || status=$?
	namespace=''
	return $status
}

run_suite() {
	local name status=0
	describe_machine "$work"
	for name in "${parts[@]}"; do
		echo
		mkdir -p "$work/$name"
		if ! T_DIR=$work/$name isolated "$here/$name.sh" 3>&1 >"$work/$name.log" 2>&1; then
			tail -n 20 "$work/$name.log" >&2
			say "$name failed"
			status=1
		fi
		[ "${KEEP-}" ] || rm -rf --one-file-system "${work:?}/$name"
	done
	return $status
}

save_results() { :; }

clean_up() {
	trap '' INT TERM HUP
	if [ "$namespace" ]; then
		# unshare does not forward signals to its child, which stops the daemons.
		xargs -r kill -TERM <"/proc/$namespace/task/$namespace/children" || true
		wait_until 10 has_exited "$namespace" || kill -KILL "$namespace" || true
		wait "$namespace" || true
	fi 2>/dev/null
	save_results || true
	[ "${KEEP-}" ] || rm -rf --one-file-system "$work"
}
