#!/bin/bash
# A clone and a restore across shards need a hidden volume. SIGKILL leaves none, and after a crash of
# the machine the repeated command removes it and loses nothing.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/volume_commands.sh"
. "$T_TOP/selftests/lib/spread.sh"
ANN=b/scratch/ann
JOB=$ANN/job

hidden() { find b/scratch -maxdepth 2 -name '.*' | wc -l; }
has_hidden() { [ "$(hidden)" != 0 ]; }
trashed() { claudefs trash ls "$1" | grep -c "$2"; } # DIR PATTERN

# ARGUMENTS...: kills the command while it has a hidden volume, and prints its exit status. The output
# ends when all its processes have.
killed() {
	strace -D -f -o /dev/null -e trace=ioctl -e inject=ioctl:delay_enter=100ms claudefs "$@" &
	wait_for 60 has_hidden
	kill -KILL $!
	wait $!
	echo "status $?"
}

# SYSTEM_CALL ARGUMENTS...: the process that does the work dies in that call.
crashed() { strace -f -o /dev/null -e "inject=$1:signal=KILL" claudefs "${@:2}"; }

spread_begin 2
claudefs trash on b
volume_for 1001 $ANN 0
volume_for 1001 $JOB 1
head -c 1M /dev/urandom | tee $JOB/{first,second} >/dev/null
chmod 200 $JOB/{first,second}
expected=$(describe $JOB)

is "$(killed clone $JOB $ANN/copy 2>&1 | grep status)" "status 137" "a clone is killed"
is "$(hidden) $(trashed b/scratch clone)" "0 0" "it leaves nothing, also in the trash"
crashed renameat2 clone $JOB $ANN/copy
is "$(hidden) $(ls $ANN)" "1 job" "a crashed clone has no final name"
try "it is repeated" claudefs clone $JOB $ANN/copy
is "$(hidden) $(describe $ANN/copy)" "0 $expected" "which removes the earlier attempt"

mv $ANN/copy $ANN/other
for job in job other; do
	rm -r "${ANN:?}/$job"
	volume_for 1001 $ANN/$job 0
done

is "$(killed trash restore $JOB 2>&1 | grep status)" "status 137" "a restore to another shard is killed"
is "$(hidden)" 0 "it leaves no hidden volume"
try "it is repeated" claudefs trash restore $JOB
is "$(describe $JOB)" "$expected" "and is complete"

crashed sendfile trash restore $ANN/other
is "$(hidden) $(trashed $ANN/other 'first\|second')" "1 2" "after a crash, the trash has every file"
for name in first second; do
	try "$name is restored by another command" claudefs trash restore $ANN/other/$name
done
is "$(hidden) $(trashed $ANN/other 'first\|second') $(describe $ANN/other)" "0 0 $expected" \
	"it is complete, and leaves nothing else"
commands_end
