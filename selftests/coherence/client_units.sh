#!/bin/bash
# The client's unit tests that start threads have no data race. After one, TSan fails the program.
# lane: long
# variant: tsan
# needs: nothing
# timeout: 900
. "$T_TOP/selftests/lib/tap.sh"

export CMOCKA_MESSAGE_OUTPUT=TAP TSAN_OPTIONS=exitcode=66
mapfile -t sources < <(cd "$T_TOP/selftests" && grep -rl --include='*.c' pthread_create unit/client)
for source in "${sources[@]}"; do
	tap_from "${T_PROGS%/*}/${source%.c}"
done
done_testing
