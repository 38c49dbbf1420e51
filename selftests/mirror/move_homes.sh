#!/bin/bash
# A move keeps every setting, checks space, and can retire a shard that has a directory of homes.
# lane: long
# timeout: 900
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/mirror.sh"

move() { claudefs volume move --yes --json "$@"; }
shards() { claudefs volume ls --json b/home | json '" ".join(sorted("%s:%d" % (v["path"], v["shard"]) for v in j["volumes"]))'; }
rows() { # LIST KEYS COMMAND...: those keys of each row
	claudefs "${@:3}" --json | json "sorted(str([r[k] for k in '$2'.split()]) for r in j['$1'])"
}
settings() (
	set -e
	rows quotas "path limit_bytes limit_inodes" quota ls b/home
	rows quotas "path limit_bytes limit_inodes" quota ls b/home/ann
	rows schedules "path every_seconds keep protected" snapshot schedule b/home
	rows volumes "path trash_seconds" volume ls b/home
	for dir in b/home b/home/{ann,bob,ann/sub,plain,plain/auto}; do
		claudefs snapshot allow "$dir"
		claudefs quota get --default "$dir"
		total auto_volumes "$dir"
	done
	getfattr -d b/home/ann
)
with_agent() { # COMMANDS: which the next move's agent runs first
	printf '#!/bin/bash\n%s\nexec "%s" "$@"\n' "$1" "$T_BIN/claudefs-mirror" >bin/claudefs-mirror
	chmod +x bin/claudefs-mirror
}
is_healthy() { claudefs health "$CLUSTER_ADDR" >/dev/null; }
homes_work() { # WHAT
	is "$(cat b/home/{ann,bob,plain/auto/deep}/file | xargs) $(cd -P b/home/bob/.. && echo *)" \
		"ann bob deep ann bob plain" "$1"
}

commands_begin
with_agent :
for id in 1 2; do try "shard $id is added" claudefs shard add "$CLUSTER_ADDR"; done
claudefs volume create --shard 1 a/home
mkdir -p a/home/plain/auto
claudefs volume create --shard 1 a/home/ann
claudefs volume create --shard 2 a/home/bob
claudefs volume create --shard 0 a/home/plain/auto/deep
for dir in ann bob plain/auto/deep; do echo "${dir##*/}" >a/home/$dir/file; done
for dir in home home/plain/auto; do claudefs volume auto a/$dir; done
claudefs quota set --default --bytes 1M a/home
mkdir a/home/ann/sub
head -c 3M /dev/urandom >a/home/ann/large
chown 1000 a/home/ann{,/sub}
setfattr -n user.note -v kept a/home/ann
claudefs quota set --bytes 1G a/home/ann/sub
claudefs quota set --group 7 --inodes 99 a/home/ann
claudefs trash on --keep 3d a/home/ann
as 1000 claudefs snapshot schedule --every 1w --keep 2 a/home/ann/sub
claudefs snapshot allow a/home/ann/sub admin
claudefs snapshot schedule --every 1w --keep 3 a/home
try "the schedule covers a home" wait_for 60 compgen -G 'b/home/bob/.snap/*'
before=$(settings)
like "$before" "99.*ann/sub', 604800, 2, False.*259200.*admin.*kept" "the settings are listed"

claudefs shard drain 1 "$CLUSTER_ADDR" >/dev/null
refused "move those first" "the volumes on the same shard come first" move a/home --shard 0
refused "snapshots and trash" "a home's snapshots are not dropped silently" move a/home/ann --shard 0
like "$(move --force a/home/ann --shard 0 2>&1)" "deleted its [12] snapshots" "--force says what it deletes"
refused "also in the volumes below" "nor are those that cover other homes" move a/home --shard 0

with_agent "mkdir a/home/new 2>mkdir.out; mv a/home/bob a/home/rob 2>>mkdir.out; kill -KILL \$PPID; exit"
move --force a/home --shard 0 2>/dev/null
is "$(grep -c busy mkdir.out)" 2 "homes are neither made nor renamed during the move"
with_agent :
try "it is cancelled" move a/home --shard 1
homes_work "which harms no home"

exec 7>>b/home/bob/open
# The former shard learns the old copy's hidden name while the homes are still anchored there.
try "the directory of homes moves" strace -o /dev/null -e trace=ioctl -e inject=ioctl:delay_enter=200ms \
	claudefs volume move --yes --force a/home --shard 0
echo still >&7
try "an open file in a home stays usable" sync /dev/fd/7
exec 7>&-
is "$(shards)" "b/home/ann:0 b/home/bob:2 b/home/plain/auto/deep:0 b/home:0" "the homes stay where they are"
is "$(settings)" "$before" "every setting has moved"
claudefs quota set --default --bytes 2M a/home >/dev/null 2>&1
like "$(claudefs quota get b/home/ann)" "2.0 MiB" "a home that has moved still follows the default quota"
claudefs quota set --default --bytes 1M a/home >/dev/null 2>&1
homes_work "and the homes are there"
try "the shard is removed" claudefs shard remove 1 "$CLUSTER_ADDR"
for home in ann bob; do
	try "the schedule still covers $home" wait_for 60 compgen -G "b/home/$home/.snap/*"
done

cluster_umount a
cluster_umount b
cluster_stop
cluster_restart
cluster_mount a
cluster_mount b
try "the cluster is healthy after a restart" wait_for 60 is_healthy
homes_work "the homes are still there"
try "they move on, from the parent's shard" move --force a/home --shard 2
homes_work "and are there"
is "$(settings) $(ls -A b)" "$before home" "with every setting"
mkdir a/home/new
like "$(shards)" "b/home/new:" "a new home is a volume"
rm a/home/plain/auto/deep/file
try "a home can be removed" wait_for 60 claudefs volume rm a/home/new

claudefs volume create --shard 0 a/busy
claudefs trash on a/busy
touch a/busy/{gone,kept}
with_agent "rm a/busy/gone"
like "$(move a/busy --shard 2 2>&1)" 'deleting its 1 trash entries.*"shard"' "a removal with the trash on stops no move"
is "$(ls -A b/busy) $(echo b/.move-*)" "kept b/.move-*" "which leaves nothing behind"

head -c 64M /dev/urandom >a/busy/0
for i in {1..70}; do claudefs clone a/busy/0 "a/busy/$i" >/dev/null; done
refused "needs 4.* free" "clones that would not fit are refused" move a/busy --shard 0
commands_end
