#!/bin/bash
# run.sh [--lane gate|ci|vm|long|portable] [--resume|--failed] [--quiet] [PATTERN]: runs the cases of a lane whose names match the regular
# expression PATTERN. Prints a line for each, and last "N passed, N failed, N skipped". Exits 0 only if something passed
# and nothing failed. --resume leaves out the cases that passed last time, and --failed also those that did not end. Both
# repeat a case with the seed that it had, and count the earlier passes. --quiet prints the progress and the
# failures only. The ci lane includes the gate, and its cases run as they would there.
#
# A case speaks TAP. Cases are
#   selftests/DIR/X.sh        any executable script (DIR is a feature, or a simulator below sim): name DIR/X
#   selftests/unit/**/X.c     the cmocka program of the asan build:   name unit/.../X
#   selftests/sim/metadata    that simulator in the asan build:       name sim/metadata/sanitized
#   selftests/fuzz/X.c        a libFuzzer target, run by lib/fuzz.sh:  name fuzz/X (the asan build; in the long lane the fuzz build)
# Lines such as "# timeout: 900" in the first twelve of a case's source change how it runs:
#   lane: gate, ci, vm, long, portable, or a list such as gate,long (required; without --lane a case runs as in its first lane)
#   guest: yes (needs the VM's kernel: in the vm lane it is run there, by vm/cases)
#   timeout: SECONDS (300)   parallel: yes (beside others)   variant: asan (which build's programs, release; ignored with --lane gate)
#   parallel: idle (as yes, but it mostly waits, so it starts first)
#   parallel: background (only computes: it runs at a low priority, with ten times its timeout. The default for the
#      simulator and the server's unit tests)
#   net: host (keep the machine's network, host name and accounts)
#   needs: nothing, or io_uring (a script that mounts nothing. The others are skipped on a machine without FUSE or io_uring)
#   tiers: yes (also runs once for each tier in T_TIERS, as NAME@TIER with T_TIER=TIER, see lib/cluster.sh; by default none,
#      with T_LONG=1 "plain uring passthrough"; the rest is for fast-paths/suites)
#   oldest: LANE (there it also runs as NAME@5.14, with clients that use no optional kernel feature. By default the gate's
#      cluster and coherence cases do so in the long lane)
#   upgrade: RELEASE,... (an upgrade case that also runs as NAME@RELEASE, from each of those of scripts/release.sh)
# The long s3 cases that put a cluster on radosgw also run as NAME@minio.
#
# Each case has session, mounts, process ids, network (127.0.0.1 only), host name and accounts to itself, and sees
#   $T_DIR   fresh directory, also the working directory; kept when the case failed, or with KEEP=1
#   $T_ISOLATED  empty where the machine allows no namespaces, and cases share its mounts and processes
#   $T_TOP   this checkout     $T_BIN   its programs (first in $PATH)     $T_PROGS   its test programs
#   $T_LANE  its lane     $T_SEED  the seed of this run: 1, or a fresh one in the long lane and with T_LONG=1, unless it is set
# T_LONG=1 lets cases do more than fits into a usual run, and gives each five times its time. T_SLOW=n: this machine is so many times
# slower than most; every limit of time is n times as long. T_ROOT: where the directories of cases go, instead of $B/test-run,
# which is a link into /var/tmp if its path is long or unusual. T_FAILED_LOGS: an absolute path below which the logs of failed
# cases are copied, for repeat.sh.
# It fails, too, when it leaves a FUSE mount, a process, a loop device or a pinned BPF object behind, when it dumps
# core, or when a sanitizer speaks. A case that leaves $T_DIR/again, one line that says which fault of the machine below it that is (an emulator's),
# is run once more, and the line is printed. JOBS (2) is the number of CPU slots (lib/runner/queue.sh), and B (build) says
# where the builds are.
set -uo pipefail
cd "$(dirname "$0")/.." || exit 1
export LC_ALL=C TZ=UTC T_TOP=$PWD
unset LANGUAGE
. selftests/lib/aws_env.sh || exit 1
. selftests/lib/runner/case.sh || exit 1
. selftests/lib/runner/queue.sh || exit 1
. selftests/lib/runner/summary.sh || exit 1
umask 022
B=${B:-build} JOBS=${JOBS:-2}
lane='' repeat='' quiet=''
refuse() { echo "run.sh: $1" >&2; exit 2; }
while [[ ${1-} = --* ]]; do
	case $1 in
	--lane)
		lane=${2-}
		[[ $lane =~ ^(gate|ci|vm|long|portable)$ ]] || refuse "unknown lane '$lane': use gate, ci, vm, long or portable"
		shift
		;;
	--resume | --failed) repeat=${1#--} ;;
	--quiet) quiet=yes ;;
	*) refuse "unknown option '$1': use --lane, --quiet, --resume or --failed" ;;
	esac
	shift
done
[[ $JOBS =~ ^[1-9][0-9]{0,3}$ ]] || refuse "JOBS must be a number from 1 to 9999"
if [ "$lane" = long ] || [ "${T_LONG:-0}" != 0 ]; then : "${T_SEED:=$((SRANDOM % 999999999 + 1))}"; fi
export T_SEED=${T_SEED:-1}
[[ $T_SEED =~ ^[1-9][0-9]{0,8}$ ]] || refuse "T_SEED must be a number from 1 to 999999999"
echo "# lane ${lane:-any}, T_SEED=$T_SEED${repeat:+ for cases without an earlier one}"
[[ $B = /* ]] || B=$PWD/$B
root=${T_ROOT:-$B/test-run} pattern=${1-}
[[ ${T_ROOT-} || ! -d $root || -w $root ]] || root+=-$EUID # root has tested here before
# Socket addresses and client names are short, and cases put their directory into regular expressions.
if [[ -z ${T_ROOT-} && ! $root =~ ^[A-Za-z0-9/._-]{1,48}$ ]]; then
	if [[ ! -L $root || ! -O $root/ ]]; then
		mkdir -p "$B" && rm -rf --one-file-system "$root" && ln -s "$(mktemp -d /var/tmp/claudefs-test.XXXXXX)" "$root" || exit 1
	fi
	root=$(readlink "$root")
fi
mkdir -p "$root"/.results/{gate,vm,long,portable}
work=$(mktemp -d "$root/.run.XXXXXX")
# The distribution's Python has the modules that deps.sh installs, and starts faster than a version manager's shim.
if [ -x /usr/bin/python3 ] && [ "$(command -v python3)" != /usr/bin/python3 ]; then
	mkdir "$work/bin" && ln -s /usr/bin/python3 "$work/bin" && PATH=$work/bin:$PATH
fi
mkdir "$work/etc" && selftests/lib/runner/identity.sh "$work/etc" || exit 1
# Cases run our programs as other users, whatever the umask of the build was.
find "$B"/{release,asan,tsan}/{bin,lib,selftests} ! -type l ! -perm -o=r -exec chmod go+rX {} + 2>/dev/null

stop_all() {
	queue_kill # namespaces die with their unshare
	[ ${#isolate[@]} -gt 0 ] || grep -lzxF "T_RUN=$work" /proc/[0-9]*/environ 2>/dev/null | cut -d/ -f3 | xargs -r kill -KILL
	rm -rf "$work"
}
trap stop_all EXIT
trap 'exit 130' INT TERM HUP

isolate=(unshare -m -p -f --mount-proc --kill-child)
if ! "${isolate[@]}" true 2>/dev/null; then
	echo "# no namespaces here (not root?): cases share this machine's mounts and processes"
	isolate=()
fi
if [[ ! -v T_LACKS && -x scripts/machine.sh ]]; then
	T_LACKS=$(scripts/machine.sh --list)
	[ -z "$T_LACKS" ] || echo "# $(scripts/machine.sh 2>&1)"
	if [[ -z $T_LACKS$pattern && $(id -u) != 0 ]]; then
		T_LACKS=root
		echo "# the cases that serve or mount are skipped: run them as root, as with sudo make test"
	fi
fi
export T_LACKS=${T_LACKS-}
# Sanitizers of these compilers do not cope with address spaces randomized by more than 28 bits.
fixed=()
[ "$(cat /proc/sys/vm/mmap_rnd_bits 2>/dev/null || echo 28)" -le 28 ] || ! setarch -R true 2>/dev/null || fixed=(setarch -R)

# ---- which cases run ----------------------------------------------------------------------------------------
matching=0 passed_before=0 unfinished=0
is_due() { # NAME: sets `seed`
	local passed failed=-
	seed=$T_SEED
	[ "$repeat" ] || return 0
	read -r passed failed _ _ seed 2>/dev/null <"$(record_of "$1")"
	if [ "$failed" = 0 ]; then
		cp "$(record_of "$1")" "$work/${1//\//_}.sum"
		passed_before=$((passed_before + 1)) matching=$((matching + 1))
		return 1
	fi
	[ "$repeat$failed" = failed- ] || return 0
	unfinished=$((unfinished + 1))
	return 1
}
in_lane() { [[ -z $lane || ,$1, = *,$lane,* || ($lane = ci && ,$1, = *,gate,*) ]]; } # LANES
can_run() { [[ $1 = nothing || ($1 = io_uring && $T_LACKS = fuse) ]]; } # NEEDS
add() { # NAME SOURCE LANES SETTING COMMAND...: SETTING is VARIABLE=VALUE, or empty
	[[ $1 =~ $pattern ]] || return 0
	local name=$1 source=$2 lanes=${3:-$(tag "$2" lane)} setting=$4 how limit seed T_LANE
	shift 4
	if ! [[ $lanes, =~ ^((gate|ci|vm|long|portable),)+$ ]]; then # it fails in every lane, instead of running in none
		set -- printf '1..1\nnot ok 1 - %s declares its lane: gate, ci, vm, long or portable\n' "$source"
		lanes=gate
	elif ! in_lane "$lanes" || [[ $lane = vm && $(tag "$source" guest) = yes ]]; then
		return 0
	fi
	if [[ $T_LACKS && $source = *.sh ]] && ! can_run "$(tag "$source" needs)"; then
		set -- echo "1..0 # SKIP needs ${T_LACKS// / and }"
	fi
	T_LANE=${lane:-${lanes%%,*}}
	[ "$T_LANE" != ci ] || T_LANE=gate
	is_due "$name" || return 0
	matching=$((matching + 1))
	echo "- - - $name $seed" >"$(record_of "$name")"
	how=$(tag "$source" parallel) limit=$(tag "$source" timeout)
	case $source in selftests/unit/server/* | selftests/sim/*.c) : "${how:=background}" ;; *.c) : "${how:=yes}" ;; esac
	queue_add "$how" "${limit:-300}" "T_LANE=$T_LANE T_SEED=$seed $setting" "$name" "$source" "$@"
}
add_script() { # SOURCE
	local name=${1#selftests/} tier oldest release
	name=${name%.sh}
	add "$name" "$1" '' '' "$T_TOP/$1" # one that is not executable fails, and says so
	if [[ $name =~ ^(cluster|coherence)/ && $(tag "$1" lane) =~ ^(gate|ci) ]]; then
		oldest=$(tag "$1" oldest)
		add "$name@5.14" "$1" "${oldest:-long}" CLAUDEFS_TEST_KERNEL=5.14 "$T_TOP/$1"
	fi
	if [[ $name = s3/* && $(tag "$1" lane) = *long* ]] && grep -qE '\btier_(start|store)\b' "$1"; then
		add "$name@minio" "$1" long T_S3=minio "$T_TOP/$1"
	fi
	if [[ $name = upgrade/* ]]; then
		for release in $(tag "$1" upgrade | tr , ' '); do
			add "$name@$release" "$1" long "UPGRADE_FROM=$release" "$T_TOP/$1"
		done
	fi
	for tier in ${T_TIERS-${T_LONG:+plain uring passthrough}}; do
		[ "$(tag "$1" tiers)" != yes ] || add "$name@$tier" "$1" '' "T_TIER=$tier" "$T_TOP/$1"
	done
}

for f in selftests/*/*.sh selftests/sim/*/*.sh; do
	[[ -e $f && $f != selftests/lib/* ]] || continue
	if [ -x "$f" ] || head -c 2 "$f" | grep -q '^#!'; then add_script "$f"; fi # the others are sourced
done
[ ! -e selftests/sim/metadata/main.c ] ||
	add sim/metadata/sanitized selftests/sim/metadata/main.c '' '' "$B/asan/selftests/progs/sim"
mapfile -t sources < <(find selftests/unit -name '*.c' 2>/dev/null | sort)
for f in "${sources[@]}"; do
	name=${f#selftests/}
	add "${name%.c}" "$f" '' '' "$B/asan/${f%.c}"
done
if [ "$lane" = long ]; then fuzzers=$B/fuzz; else fuzzers=$B/asan; fi
for f in selftests/fuzz/*.c; do
	[ -e "$f" ] || continue
	name=$(basename "$f" .c)
	add "fuzz/$name" "$f" '' '' "$T_TOP/selftests/lib/fuzz.sh" "$fuzzers/selftests/fuzz/$name"
done
[ "$passed_before" = 0 ] || echo "# $passed_before cases passed in an earlier run, and are counted"
[ "$unfinished" = 0 ] || echo "# $unfinished cases have no result: --resume runs them"
summary_begin
queue_run
summary_end

sums=$(cat "$work"/*.sum 2>/dev/null | awk '{p += $1; f += $2; s += $3} END {print p+0, f+0, s+0}')
read -r passed failed skipped <<<"$sums"
if [ "$(find "$work" -name '*.sum' | wc -l)" != "$matching" ]; then
	echo "some case came to no result"
	failed=$((failed + 1))
fi
if [ "$failed" != 0 ]; then
	awk '$2 {names[$5] = names[$5] " " $4} END {for (seed in names) print "failed with T_SEED=" seed ":" names[seed]}' \
		"$work"/*.sum 2>/dev/null
fi
[ $((matching + unfinished)) != 0 ] || echo "no case's name matches '$pattern'"
echo "$passed passed, $failed failed, $skipped skipped"
[ "$failed" = 0 ] && [ "$passed" != 0 ]
