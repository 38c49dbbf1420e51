#!/bin/bash
# `make test-repeat` lists a case that fails in one round only, and keeps its logs.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"

mkdir -p tree/selftests/{lib,c}
cp "$T_TOP"/selftests/{run,repeat}.sh tree/selftests/
cp -r "$T_TOP"/selftests/lib/{aws_env.sh,runner} tree/selftests/lib/
# The machine's caches stay, because other cases count what they hold.
sed -i "s,^DROP_CACHES=.*,DROP_CACHES=$T_DIR/dropped," tree/selftests/repeat.sh
touch dropped
install /dev/stdin tree/selftests/c/rare.sh <<'END'
#!/bin/bash
# lane: gate
echo >>"$T_TOP/runs"
run=$(wc -l <"$T_TOP/runs")
echo "run $run" >server.log
echo 1..1
if [ "$run" = 2 ]; then echo "not ok 1 - the second run"; else echo ok 1; fi
END
unset T_SEED T_LONG T_SLOW
export T_ROOT=$T_DIR/tree/build/test-run B=$T_DIR/tree/build
repeat() { tree/selftests/repeat.sh 2>&1; }
kept=$B/test-run-rounds

out=$(ROUNDS=3 COLD=1 BUSY=1 repeat)
like "$out, status $?" "c/rare failed in these rounds: 2.2 passed, 1 failed, 0 skipped, status 1$" \
	"one failure in three rounds is listed, and fails the run"
is "$(grep ^round <<<"$out")" $'round 1 of 3, cold caches\nround 2 of 3\nround 3 of 3, busy loops' "each round says its conditions"
is "$(<dropped)" 3 "the caches are dropped"
is "$(<"$kept/2/c/rare/server.log")" "run 2" "the logs of the failure outlast the next round"
try "those of a pass are not kept" is_absent "$kept/3/c"
try "rounds without a failure pass" env ROUNDS=1 COLD=0 BUSY=0 tree/selftests/repeat.sh rare
try "and replace the earlier results" is_absent "$kept/2"
COLD=0 BUSY=0 fails "a pattern that matches nothing is an error" "no case has passed" tree/selftests/repeat.sh none
ROUNDS=0 fails "so is a bad number of rounds" "ROUNDS must be a number" repeat
ROUNDS=2 COLD=0 BUSY=3 fails "and more busy rounds than rounds" "BUSY must be a number" repeat
done_testing
