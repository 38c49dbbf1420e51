#!/bin/bash
# Default mounts are asynchronous only in a volume with the nowsync setting, which changes online and
# costs no request elsewhere. Mounts that ask for durability get it there too.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/nowsync.sh"
. "$T_TOP/selftests/lib/volume_commands.sh"

sent() { # MOUNT OPERATION...: the number of those requests
	claudefs status --json "./$1" |
		json "sum(n for op, n in j['requests'].items() if op.lower() in '${*:2}'.split())"
}
setting() { claudefs volume ls --json "$1" | json 'j["volumes"][0]["nowsync"]'; }
deferred() { # DIR: makes it and 50 files, and prints how many operations were asynchronous
	local before
	before=$(nowsync_count "${1%%/*}" operations)
	mkdir "$1" && for name in {1..50}; do : >"$1/$name"; done &&
		echo $(($(nowsync_count "${1%%/*}" operations) - before))
}
is_fast() { [ "$(deferred "$1")" -ge 50 ]; }

commands_begin
claudefs volume create b/scratch
mkdir b/scratch/{old,auto,converted,cached}
is "$(setting b/scratch) $(deferred b/scratch/before)" "False 0" "a new volume is durable"
refused "not a volume" "a directory has no setting" claudefs volume nowsync b/scratch/old
refused "only an administrator" "a user cannot set it" as 1001 claudefs volume nowsync b/scratch
is "$(claudefs volume nowsync --json b/scratch | json 'j["nowsync"]')" True "an administrator can"
is "$(setting b/scratch) $(setting b)" "True False" "volume ls shows it"
like "$(claudefs volume ls b/scratch | xargs)" "NOWSYNC PACK DEPTH PATH .* on - - b/scratch$" "also as text"

is "$(deferred b/home) $(sent b delegate reserve intents)" "0 0" "another volume costs no request"
before=$(sent b mknode)
try "the running mount becomes asynchronous" is_fast b/scratch/old/new
try "and sends at most the first operation alone" test $(($(sent b mknode) - before)) -le 1
like "$(claudefs status ./b)" "nowsync +5[01] operations" "its status says so"
is "$(find a/scratch/old/new -type f | wc -l)" 50 "another mount sees every file"
is "$(deferred b/home/more)" 0 "the other volume stays durable"

for option in wsync nowsync,wsync sync dirsync persist cache=none; do
	cluster_mount c $option
	is "$(deferred "c/scratch/$option") $(sent c delegate)" "0 0" "a mount with $option is durable"
	cluster_umount c
done
cluster_mount_unobserved c
is "$(deferred c/scratch/unobserved)" 0 "so is a caller that might be the kernel's NFS server"
cluster_umount c
cluster_mount c
mkdir c/scratch/remount
try "a new default mount is asynchronous" is_fast c/scratch/remount/before
cluster_mount d
try "a remount can add wsync" claudefs mount -o remount,wsync "$CLUSTER_ADDR" d
is "$(deferred d/scratch/remount/wsync)" 0 "and is durable"
cluster_umount d
try "but it can add sync" claudefs mount -o remount,sync "$CLUSTER_ADDR" c
is "$(nowsync_count c pending) $(deferred c/scratch/remount/before/after)" "0 0" "which is durable"
cluster_umount c

claudefs volume auto b/scratch/auto
mkdir b/scratch/auto/job
try "an automatic volume inherits the setting" is_fast b/scratch/auto/job/dir
claudefs volume create b/scratch/converted
claudefs volume create b/scratch/nested
is "$(setting b/scratch/converted)" True "a converted directory keeps it"
try "so does any other new volume" is_fast b/scratch/nested/dir
claudefs volume nowsync b/scratch/nested

chmod 700 b/scratch/cached # The reply shows the setting, and no recall will correct that.

# The program never pauses, so operations are pending when the command begins.
mkdir b/scratch/old/busy
before=$(nowsync_count b operations)
python3 -c '
import itertools, os
for i in itertools.takewhile(lambda _: not os.path.exists("stop"), itertools.count()):
    os.mkdir(f"b/scratch/old/busy/{i}")' &
writer=$!
under_way() { [ "$(nowsync_count b operations)" -gt $((before + 100)) ]; }
try "a program is at work" wait_for 60 under_way
try "the setting is turned off" claudefs volume nowsync --off a/scratch
is "$(nowsync_count b pending)" 0 "nothing is pending then"
before=$(nowsync_count b operations)
is "$(deferred b/scratch/old/new/after)" 0 "a directory that was delegated is durable"
touch stop
wait $writer
is $? 0 "the program meets no error"
is "$(nowsync_count b operations) $(nowsync_count b lost)" "$before 0" "and is durable too"
before=$(sent b delegate)
is "$(deferred b/scratch/old/new/later) $(sent b delegate)" "0 $before" "the mount stops asking"
is "$(deferred b/scratch/cached/dir) $(sent b delegate)" "0 $((before + 1))" \
	"outdated attributes cost one refused request"
is "$(setting b/scratch) $(setting b/scratch/auto/job) $(setting b/scratch/nested)" "False False True" \
	"nested volumes follow, unless the setting is their own"
mkdir a/scratch/option
try "the mount option needs no setting" is_fast a/scratch/option/dir
commands_end
