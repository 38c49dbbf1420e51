#!/bin/bash
# choose_seeds.py selects the runs with rare states within the budget, and tap_seeds runs them.
# lane: ci
# needs: nothing
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"

mkdir -p selftests/fake progs
cat >search <<'END'
#!/bin/sh
[ "$1" != 1003 ] || { echo "not ok 1 - seed $1"; echo 1..1; exit 1; }
{ echo "common 5"; echo "never 0"; [ "$1" != 3 ] || echo "rare 1"; } >>"${T_STATES:-/dev/null}"
echo "ok 1 - seed $1"
echo 1..1
END
chmod +x search
printf '# A comment.\nbudget 0.1\nrun search {seed}\n' >selftests/fake/candidates
choose() { "$T_TOP/selftests/choose_seeds.py" selftests/fake --programs . --seconds 0.5 --start "$1"; } # SEED
run_chosen() { (T_TOP=$T_DIR T_PROGS=$T_DIR/progs tap_seeds fake); }

like "$(choose 1)" "reach 2 of 2 rare states" "the chosen runs reach every state"
try "the only run with the rare state is chosen" grep -qx "search 3" selftests/fake/gate.seeds
try "the budget limits the runs" test "$(grep -c ^search selftests/fake/gate.seeds)" -le 10
like "$(run_chosen)" "ok [0-9]+ - seed 3" "tap_seeds runs them"

cp selftests/fake/gate.seeds before
fails "a failing candidate is reported" "search 1003 failed" choose 1001
try "and the seeds stay as they were" cmp before selftests/fake/gate.seeds

echo "search 1003" >selftests/fake/gate.seeds
like "$(run_chosen)" "not ok.*to repeat: search 1003" "tap_seeds reports a failing run"
echo "# Nothing." >selftests/fake/gate.seeds
like "$(run_chosen)" "not ok" "and a file without runs"

echo "run search" >>selftests/fake/candidates
fails "a run without a seed is refused" "candidates:4: expected" choose 1
done_testing
