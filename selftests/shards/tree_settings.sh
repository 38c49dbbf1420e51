#!/bin/bash
# Settings reach the existing volumes of a tree on every shard, and a volume's own setting wins.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/volume_commands.sh"
. "$T_TOP/selftests/lib/spread.sh"

settings() { # KEY: of the volumes below scratch, by path
	volumes b/scratch "' '.join(str(e['$1']) for e in sorted(v, key=lambda e: e['path'])[1:])"
}
named() { "$@" 2>&1 | grep -o 'b/scratch/[a-z0-9/]*: [a-z]*' | sort | xargs; } # COMMAND...

spread_begin 2
claudefs volume create b/scratch >/dev/null
for shard in 0 1; do
	volume_for 1001 b/scratch/on$shard $shard
	volume_for 1001 b/scratch/on$shard/job $((1 - shard))
done
head -c 2M /dev/zero >b/scratch/on1/job/data
claudefs sync b

is "$(named claudefs trash on b/scratch --keep 1d)" "" "the trash is turned on"
is "$(settings trash_seconds)" "86400 86400 86400 86400" "it reaches each existing volume"
claudefs trash off b/scratch/on1
is "$(named claudefs trash on b/scratch --keep 1h)" \
	"b/scratch/on1/job: skipped b/scratch/on1: skipped" "a change names the volumes that it skips"
is "$(settings trash_seconds)" "3600 3600 0 0" "an own setting wins, also below its volume"

is "$(named claudefs volume nowsync b/scratch/on0)" "b/scratch/on0/job: this" \
	"nowsync names the volumes that it reaches"
is "$(settings nowsync)" "True True False False" "and stays in its tree"
try "packing is turned on" claudefs volume pack b/scratch
is "$(settings pack)" "True True True True" "for every shard"
try "and off" claudefs volume pack --off b/scratch
is "$(settings pack)" "False False False False" "for every shard"

is "$(named claudefs quota set b/scratch --default --bytes 1M)" "b/scratch/on1: warning" \
	"a default quota names the user who is over it"
is "$(settings limit_bytes)" "1048576 0 1048576 0" "and reaches only the direct subdirectories"
fails "it is in force when the command returns" "quota" \
	dd if=/dev/zero of=b/scratch/on0/job/data bs=1M count=2 conv=fsync
claudefs quota set b/scratch/on0 --bytes 4M
is "$(named claudefs quota set b/scratch --default --bytes 8M)" "b/scratch/on0: skipped" \
	"a new default skips an own quota"
is "$(settings limit_bytes)" "4194304 0 8388608 0" "and replaces an inherited one"

try "a job is cloned to a user on another shard" claudefs clone b/scratch/on1/job b/scratch/on1/copy
is "$(describe b/scratch/on1/copy)" "$(describe b/scratch/on1/job)" "the copy is complete"
try "a job is cloned as a user's directory" claudefs clone b/scratch/on1/job b/scratch/on2
is "$(volumes b/scratch/on2 'v[0]["limit_bytes"]')" 8388608 "which gets the default quota"
commands_end
