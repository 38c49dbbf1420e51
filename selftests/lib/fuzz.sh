#!/bin/bash
# fuzz.sh PROGRAM: one libFuzzer target as a test case, started by run.sh. Replays the corpus that
# fuzz/seeds.py writes; in the long lane it then fuzzes for FUZZ_SECONDS.
. "$T_TOP/selftests/lib/tap.sh"
fuzzer=("$1" "-timeout=$(slow 20)" "-artifact_prefix=$T_DIR/")
seconds=${FUZZ_SECONDS:-60}

mkdir corpus
"$T_TOP/selftests/fuzz/seeds.py" "${1##*/}" corpus || exit 1
inputs=(corpus/*)
try "${#inputs[@]} corpus inputs replay" "${fuzzer[@]}" "${inputs[@]}"
if [ "$T_LANE" = long ]; then
	try "$seconds seconds of fuzzing" "${fuzzer[@]}" "-seed=$T_SEED" "-max_total_time=$seconds" corpus
fi
done_testing
