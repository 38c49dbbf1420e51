#!/bin/bash
# The test runner counts what a case says, and fails a case that lies, dies, hangs, or leaves something behind.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"

mkdir -p tree/selftests/lib tree/selftests/c tree/scripts
cp "$T_TOP/scripts/progress.sh" tree/scripts/
cp "$T_TOP/selftests/run.sh" tree/selftests/
cp -r "$T_TOP"/selftests/lib/{tap.sh,aws_env.sh,runner} tree/selftests/lib/
fresh() { # NAME LINE...: the only case of the tree
	rm -f tree/selftests/c/*
	printf '%s\n' '#!/bin/bash' "# lane: ${LANES-gate}" "${@:2}" >"tree/selftests/c/$1.sh"
	chmod +x "tree/selftests/c/$1.sh"
}
unset T_SEED T_LONG T_SLOW
export T_ROOT=$T_DIR/tree/build/test-run
run() { B=$T_DIR/tree/build tree/selftests/run.sh "$@" 2>&1; }
expect() { # LAST-LINE REGEX WHAT: what the runner says about the tree's case
	local out rc
	out=$(run) && rc=0 || rc=$?
	[ "$rc" = 0 ] || rc=1
	is "$(tail -n 1 <<<"$out") rc=$rc" "$1" "$3"
	[ -z "$2" ] || like "$out" "$2" "$3: the reason"
}

fresh good 'echo 1..3; echo ok 1 - a; echo "ok 2 # SKIP no such device"; echo "not ok 3 # SKIP as cmocka says it"'
expect "1 passed, 0 failed, 2 skipped rc=0" "SKIP no such device" "good"
fresh low '# parallel: background' 'echo 1..1; echo "ok 1 # SKIP nice $(nice)."'
JOBS=2 expect "0 passed, 0 failed, 1 skipped rc=1" "nice (0|$(nice))\." "a lone background case has the usual priority"
printf '%s\n' '#!/bin/sh' '# lane: ci' 'echo 1..1; [ $T_LANE = gate ] && echo ok 1' |
	install /dev/stdin tree/selftests/c/more.sh
like "$(JOBS=2 run --lane ci)" "nice 1[0-9]\..*1 passed, 0 failed, 1 skipped$" \
	"beside another it has a low one; the ci lane includes the gate"
like "$(run --lane gate)" "0 passed, 0 failed, 1 skipped$" "but not the reverse"
echo 'echo not ok 2 - sum' >>tree/selftests/c/more.sh
out=$(run --quiet)
like "$out" "cases: 2 of 2.*skipped .1.: nice.*not ok 2 - sum.*1 passed, 2 failed, 1 skipped$" \
	"--quiet shows the progress, the skips, the failures and the total"
lacks "and no case that passed" c/low echo "$out"
fresh aws 'echo 1..1; [ "${AWS_ROLE_ARN-}$AWS_EC2_METADATA_DISABLED" = true ] && echo ok 1'
AWS_ROLE_ARN=role AWS_EC2_METADATA_DISABLED=false expect "1 passed, 0 failed, 0 skipped rc=0" "" "a case has no AWS identity"
fresh all_skipped 'echo "1..0 # SKIP no kernel"'
expect "0 passed, 0 failed, 1 skipped rc=1" "no kernel" "a run in which nothing passed is no success"
fresh bad 'echo 1..2; echo ok 1; echo not ok 2 - sum; exit 1'
expect "1 passed, 1 failed, 0 skipped rc=1" "not ok 2 - sum" "a failed test"
fresh short 'echo 1..3; echo ok 1'
expect "1 passed, 1 failed, 0 skipped rc=1" "planned 3 tests, reported 1" "too few"
fresh no_plan 'echo ok 1'
expect "1 passed, 1 failed, 0 skipped rc=1" "no plan" "no plan"
fresh status 'echo 1..1; echo ok 1; exit 3'
expect "1 passed, 1 failed, 0 skipped rc=1" "exited with 3" "exit status"
fresh hangs '# timeout: 1' 'echo 1..1; echo ok 1; sleep 100'
expect "1 passed, 1 failed, 0 skipped rc=1" "more than 1 s" "a hang"
fresh killed 'echo 1..1; echo ok 1; kill -9 $$'
expect "1 passed, 1 failed, 0 skipped rc=1" "killed" "a kill"
fresh daemon 'setsid sleep 77 & echo 1..1; echo ok 1'
expect "1 passed, 1 failed, 0 skipped rc=1" "left behind: processes [0-9]+\(sleep\)" "a daemon left behind"
is "$(pgrep -fx 'sleep 77' | wc -l)" 0 "and it is gone"
fresh fuse 'mkdir m; exec 3<>/dev/fuse; mount -i -t fuse -o fd=3,rootmode=40000,user_id=0,group_id=0 none m' \
	'echo 1..1; echo ok 1'
if [ -w /dev/fuse ]; then
	expect "1 passed, 1 failed, 0 skipped rc=1" "left behind: mounts [^ ]*/m" "a mount left behind"
else
	skip "no /dev/fuse" "a mount left behind"
fi
fresh asan 'echo 1..1; echo ok 1; echo "==1==ERROR: AddressSanitizer: heap-use-after-free" >"$T_DIR/server.log"'
expect "1 passed, 1 failed, 0 skipped rc=1" "sanitizer report in [^ ]*server.log" "a sanitizer's report in a daemon's log"
fresh core 'sh -c "kill -SEGV \$\$"; echo 1..1; echo ok 1'
if [ "$(cat /proc/sys/kernel/core_pattern)" = core ]; then
	expect "1 passed, 1 failed, 0 skipped rc=1" "crashed: " "a crash on the way"
else
	skip "core_pattern is not 'core'" "a crash on the way"
fi
fresh mode 'echo 1..1; echo ok 1'
chmod -x tree/selftests/c/mode.sh
expect "0 passed, 1 failed, 0 skipped rc=1" "ermission denied" "a script that was not made executable"
fresh alone '[ "$(ls -d /proc/[0-9]* | wc -l)" -lt 10 ] || exit 1' '[ "$(ls -A "$T_DIR")" = log ] || exit 1' \
	'(echo >/dev/tcp/127.0.0.1/9510) 2>/dev/null && exit 1; echo 1..1; echo ok 1'
if [ "$T_ISOLATED" ]; then
	expect "1 passed, 0 failed, 0 skipped rc=0" "" "a case sees no process, file or port of others"
else
	skip "no namespaces on this machine" "a case sees no process, file or port of others"
fi
fresh again '[ -e "$T_TOP/second" ] || { touch "$T_TOP/second"; echo "a fault below" >"$T_DIR/again"; echo "not ok 1"; exit 1; }' \
	'echo 1..1; echo ok 1'
expect "1 passed, 0 failed, 0 skipped rc=0" "c/again once more: a fault below" "a fault of the machine below: once more"
fresh again 'echo "a fault below" >"$T_DIR/again"; echo 1..1; echo "not ok 1"; exit 1'
expect "0 passed, 1 failed, 0 skipped rc=1" "once more: a fault below" "and no more than that"
fresh tap '. "$T_TOP/selftests/lib/tap.sh"' 'cleanup echo cleaned' 'is 1 1 a; is 1 2 b; try c true; fails d "" false' \
	'fails e "" sh -c "ulimit -c 0; kill -SEGV \$\$"; skip reason f; done_testing'
expect "3 passed, 2 failed, 1 skipped rc=1" "wanted: 2" "tap.sh"
fresh vacuous '. "$T_TOP/selftests/lib/tap.sh"' 'is "$(exit 2)" "" failed' 'is "$(false)" "" failed' 'is "$(true)" "$(true)" empty' 'like "" "x*" empty' \
	'like "$(echo x; no-such-command 2>&1)" x missing' 'is "$(grep x /dev/null)" "" "no match"' 'is "$(true)" "" silent' done_testing
expect "2 passed, 5 failed, 0 skipped rc=1" "both values are empty" "an assertion fails on a failed command or on empty values"
fresh errors '. "$T_TOP/selftests/lib/tap.sh"' 'fails right "No such" ls none' 'fails other "denied" ls none' 'fails noisy "" grep x none' \
	'fails hang "" timeout 0.01 sleep 9' 'lacks right x echo y' 'lacks found x echo x' 'lacks failed x false' 'lacks regex "(" true' done_testing
expect "2 passed, 6 failed, 0 skipped rc=1" "wanted: denied" "fails needs the expected error, and lacks a command that works"
fresh number '. "$T_TOP/selftests/lib/tap.sh"' 'try few test $(($(number false) - 5)) -lt 9' done_testing
expect "1 passed, 1 failed, 0 skipped rc=1" "not a number" "a counter that cannot be read is not 0"
fresh lost '. "$T_TOP/selftests/lib/tap.sh"' 'is $(($(false) / 2)) 1 lost' 'ok a; done_testing'
expect "1 passed, 1 failed, 0 skipped rc=1" "why: .*syntax error" "a check that bash abandons"
fresh forgot '. "$T_TOP/selftests/lib/tap.sh"' 'ok a'
expect "1 passed, 1 failed, 0 skipped rc=1" "without done_testing" "tap.sh notices an early end"
from() { fresh from '. "$T_TOP/selftests/lib/tap.sh"' "tap_from printf '$1'" 'ok after; done_testing'; }
from '1..2\nok 1\nok 2\n'
expect "3 passed, 0 failed, 0 skipped rc=0" "" "tap_from passes results on"
from '1..2\nok 1\n'
expect "2 passed, 1 failed, 0 skipped rc=1" "planned 2, reported 1" "tap_from notices an early exit"
from 'ok 1\n'
expect "2 passed, 1 failed, 0 skipped rc=1" "planned nothing" "and a missing plan"
from '1..0\n'
expect "1 passed, 1 failed, 0 skipped rc=1" "reported 0" "and a program that tests nothing"
from '1..0 # SKIP no drive\n'
expect "1 passed, 0 failed, 1 skipped rc=0" "SKIP no drive" "and shows a skip"
for lanes in "" gate,slow; do
	LANES=$lanes fresh laneless 'echo 1..1; echo ok 1'
	like "$(run --lane vm)" "declares its lane.*0 passed, 1 failed" "lane '$lanes' fails in any lane"
done
LANES=gate,long fresh lanes '. "$T_TOP/selftests/lib/tap.sh"' 'skip "$T_LANE $RANDOM [$(seeds 7)]"; ok a; done_testing'
drawn() { run "$@" | sed -n 's/.*SKIP //p'; }
like "$(run --lane gate)" "^# lane gate, T_SEED=1"$'\n'".*SKIP gate [0-9]+ .7.[[:space:]]" "the gate prints its fixed seed"
is "$(drawn --lane gate)" "$(drawn)" "and draws the same numbers each time"
like "$(T_SEED=5 drawn --lane long)" "^long [0-9]+ .7 112.$" "the long lane adds a seed that follows from T_SEED"
try "which is fresh unless it is given" test "$(drawn --lane long)" != "$(drawn --lane long)"
is "$(drawn --lane vm)" "" "a case stays out of other lanes"
like "$(run --lane slow)" "unknown lane 'slow'" "an unknown lane is refused"
like "$(T_SEED=x run)" "T_SEED must be a number" "so is a bad seed"
like "$(run --again)" "unknown option '--again'" "and an unknown option"

also() { printf '%s\n' '#!/bin/bash' '# lane: long' "${@:2}" | install /dev/stdin "tree/selftests/c/$1.sh"; } # NAME LINE...
ran() { : >tree/ran && run --lane long "$@" | tail -n 1 && sort tree/ran | xargs; }
NOTE='echo "${T_DIR##*/}$T_SEED" >>"$T_TOP/ran"; echo 1..1'
LANES=long fresh a "$NOTE; echo ok 1"
also b "$NOTE" '[ -e "$T_TOP/fixed" ] && echo ok 1'
also c "$NOTE" '[ -e "$T_TOP/fixed" ] || exec sleep 100' 'echo ok 1'
T_SEED=7 B=$T_DIR/tree/build tree/selftests/run.sh --lane long >/dev/null 2>&1 &
wait_for 60 grep -q c7 tree/ran
stop_pid $!
touch tree/fixed
is "$(ran --failed)" $'2 passed, 0 failed, 0 skipped\nb7' "--failed repeats only what failed, with its seed"
is "$(ran --resume)" $'3 passed, 0 failed, 0 skipped\nc7' "--resume runs what an interrupted lane left"
is "$(T_SEED=8 ran 'c/[ab]')" $'2 passed, 0 failed, 0 skipped\na8 b8' "without them, all matching cases run"

if [ "$T_ISOLATED" ]; then
	fresh private 'echo 1..1; setpriv --reuid 4711 ls "$T_DIR" "$T_TOP/selftests" && echo ok 1'
	chmod 700 tree
	expect "1 passed, 0 failed, 0 skipped rc=0" "" "other users reach a case below a private directory"
	is "$(stat -c %a tree)" 700 "which stays private outside of the case"
	chmod 755 tree
	fresh accounts 'echo 1..1; [ "$(getent passwd root 1001 | cut -d: -f1) $(uname -n)" = "root testhost" ] && echo ok 1'
	{ cat /etc/passwd && echo 'somebody:x:1001:1001::/:/bin/sh'; } >passwd && mount --bind passwd /etc/passwd
	expect "1 passed, 0 failed, 0 skipped rc=0" "" "a case sees neither the machine's users nor its name"
fi

fresh killed '. "$T_TOP/selftests/lib/tap.sh"; cleanup rm file; touch file' \
	'for _ in {1..20}; do sleep 0.1 & kill $!; done; wait' 'try intact test -e file; done_testing'
expect "1 passed, 0 failed, 0 skipped rc=0" "" "a command that is killed before its exec does not run the clean-up"

fresh short 'echo 1..1; [ ${#T_DIR} -lt 48 ] && echo ok 1'
deep=$T_DIR/tree/$(printf %060d 0)
like "$(T_ROOT='' B=$deep tree/selftests/run.sh)" "1 passed, 0 failed" "a case has a short path in a deep checkout"
try "and its log is in the usual place" test -s "$deep/test-run/c/short/log"
rm -r "$(readlink -f "$deep/test-run")"

# Each of four cases waits until all have started. The runner's /proc/stat says that the CPUs are free.
rm tree/selftests/c/*
for name in a b c d; do
	also $name '# parallel: yes' '. "$T_TOP/selftests/lib/tap.sh"' 'touch "$T_TOP/up.${T_DIR##*/}"' \
		'try all wait_for 30 ls "$T_TOP"/up.{a,b,c,d}; done_testing'
done
sed -i 's,</proc/stat,<<<"cpu 0 0 0 $now_ms 0 0 0 0",' tree/selftests/lib/runner/queue.sh
JOBS=2 expect "4 passed, 0 failed, 0 skipped rc=0" "" "a waiting case holds no CPU slot"
is "$(run nothing-like-it | tail -n 1)" "0 passed, 0 failed, 0 skipped" "a pattern that matches nothing"
fails "is an error" "no case.s name matches" run nothing-like-it
rm -rf tree # or our own runner would see its crashes
done_testing
