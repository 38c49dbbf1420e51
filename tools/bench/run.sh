#!/bin/bash
# run.sh NAME [OPTION...] [PART...] (`make bench`): runs the benchmark that NAME.d/suite.sh
# declares. docs/internals/testing.md explains how to add one.
set -euo pipefail
umask 022
T_TOP=$(realpath "$(dirname "$0")/../..")
T_BIN=$(realpath -m "${T_BIN:-$T_TOP/build/release/bin}")
export T_TOP T_BIN T_PROGS=$T_BIN/../selftests/progs LC_ALL=C PATH=$PATH:/usr/sbin:/sbin
. "$T_TOP/selftests/lib/aws_env.sh"
. "$T_TOP/tools/bench/harness/suite.sh"

list_benchmarks() {
	local file
	echo 'usage: make bench NAME=BENCHMARK [ARGS=--help]'
	for file in "$T_TOP"/tools/bench/*.d/suite.sh; do
		printf '  %-12s %s\n' "$(basename "${file%/*}" .d)" "$(summary_of "$file")"
	done
}

case ${1-} in
list | -h | --help) list_benchmarks && exit ;;
'' | -*) set -- mount "$@" ;;
esac
bench=$1 here=$T_TOP/tools/bench/$1.d
if [[ $bench = */* || ! -f $here/suite.sh ]]; then
	echo "bench: unknown benchmark '$bench'; see make bench NAME=list" >&2
	exit 2
fi
# shellcheck source=/dev/null
. "$here/suite.sh"
parse_arguments "${@:2}"
[ "$(id -u)" = 0 ] || die "needs root, for namespaces and mounts"
make_work_dir
prepare
run_suite
