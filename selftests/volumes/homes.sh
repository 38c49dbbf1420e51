#!/bin/bash
# A directory of automatic volumes on three shards, as its administrator and its users meet it.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/volume_commands.sh"

commands_begin
for id in 1 2; do try "shard $id is added" claudefs shard add "$CLUSTER_ADDR"; done
health() { claudefs health --json "$CLUSTER_ADDR" | json "$1"; }
health_has() { [[ $(health 'j["state"], j["problems"], j["warnings"]') =~ $1 ]]; }
count() { compgen -G "$1" | wc -l; }
counts() { [ "$(count "$1")" = "$2" ]; }
new_home() { claudefs volume create --shard "$2" "a/home/$1" && chown "$1" "a/home/$1"; } # UID SHARD

mkdir a/home
claudefs volume auto a/home
try "a default quota" claudefs quota set a/home --default --bytes 4M
is "$(claudefs quota get --json --default b/home | json 'j["quotas"][0]["limit_bytes"]')" 4194304 "is shown"
for shard in 0 1 2; do
	new_home "100$shard" $shard
	as "100$shard" sh -c "echo old >a/home/100$shard/thesis"
	refused "quota" "and limits a home on shard $shard" as "100$shard" fallocate -l 5M "a/home/100$shard/big"
	rm "a/home/100$shard/big"
done

mkdir a/staged
mv a/staged a/home/
is "$(claudefs quota get --json b/home/staged | json 'j["quotas"][0]["limit_bytes"]')" 4194304 \
	"a directory that is moved in gets it too"
rmdir a/home/staged

# ---- the administrator's snapshots ----
exec 3>b/home/1001/open
echo dirty >&3
try "a snapshot of all homes" claudefs snapshot create a/home monday
rm a/home/*/thesis
is "$(cat b/home/*/.snap/monday/thesis b/home/1001/.snap/monday/open | xargs)" "old old old dirty" \
	"each user finds the old files at home"
exec 3>&-
refused "3 volumes below it are not compared" "diff says what it leaves out" claudefs snapshot diff a/home monday
refused "cross-device" "the parent's snapshot does not show a home as empty" ls b/home/.snap/monday/1000
refused "not permitted" "the owner cannot delete it" as 1001 rmdir a/home/1001/.snap/monday
refused "administrator" "nor with the command" as 1001 claudefs snapshot rm a/home/1001 monday
like "$(claudefs snapshot create a root 2>&1)" "warning: the 3 volumes below" "other snapshots say what they leave out"
rmdir a/.snap/root

mkdir source
mount --bind b/home/1002/.snap/monday source
cleanup sh -c "! mountpoint -q '$T_DIR/source' || umount '$T_DIR/source'"
is "$(ls source)" thesis "a snapshot is mounted"
rmdir a/home/.snap/monday
try "deleting the parent's deletes those of the homes" wait_for 30 counts 'b/home/*/.snap/*' 0
is_stale() { [[ $(ls source 2>&1) = *"Stale file handle"* ]]; }
try "the mount gives ESTALE" wait_for 30 is_stale
umount source

try "a schedule" claudefs snapshot schedule a/home --every 1s --keep 2
new_home 1003 2
try "reaches a later home" wait_for 30 compgen -G 'b/home/1003/.snap/auto-1s-*'
claudefs snapshot schedule a/home --every 1s --keep 0

# ---- a user's ----
is "$(claudefs snapshot allow b/home/1001)" volume-owners "a new cluster lets users snapshot their volumes"
install -d -o 1001 a/shared
refused "snapshot allow" "and not a directory in another's" as 1001 claudefs snapshot create a/shared
rewrite() { as 1001 dd if=/dev/urandom of=a/home/1001/data bs=1M count=3 iflag=fullblock conv=fsync status=none; }
for run in 1 2; do
	rewrite
	try "snapshot $run of rewritten data" as 1001 claudefs snapshot create a/home/1001 "run$run"
done
rewrite
refused "twice the quota" "the third is refused" as 1001 claudefs snapshot create a/home/1001 run3
as 1001 claudefs snapshot schedule a/home/1001 --every 1h --keep 1
try "health warns of the user's schedule" wait_for 30 health_has "healthy.*/home/1001 every 3600 s is .* late.*quota"
as 1001 rmdir a/home/1001/.snap/run1
try "which goes on once a snapshot is deleted" wait_for 30 compgen -G 'b/home/1001/.snap/auto-1h-*'
try "only administrators" claudefs snapshot allow a admin
refused "only an administrator" "also on another shard" as 1002 claudefs snapshot create a/home/1002
refused "give admin" "an unknown policy" claudefs snapshot allow a everyone
refused "only an administrator" "a user cannot change it" as 1002 claudefs snapshot allow a/home/1002 owners
fill_xattrs() {
	as 1002 python3 -c 'import os, sys
try:
    for i in range(100): os.setxattr("a/home/1002", f"user.{i}", bytes(60000)); os.mknod(f"a/home/1002/{i}")
    for i in range(100): os.setxattr(f"a/home/1002/{i}", "user.x", bytes(60000))
except OSError as error: sys.exit(error.strerror)'
}
refused "quota" "xattrs count against the quota" fill_xattrs

# ---- an administrator's protection that fails ----
python3 -c 'import os
for i in range(1024 - len(os.listdir("a/home/1000/.snap"))): os.mkdir(f"a/home/1000/.snap/{i}")'
refused "every volume below" "a snapshot that misses a home fails" claudefs snapshot create a/home full
is "$(count 'b/home/*/.snap/full')" 3 "the others have it"
try "health names that home" wait_for 30 health_has "volume /home/1000 lacks.*limit"
claudefs snapshot schedule a/home/1000 --every 1d --keep 1
try "a failing schedule degrades the cluster" wait_for 30 health_has "degraded.*/home/1000 every 86400 s"
is "$(health '[(s["shard"], s["snapshots_max"]) for s in j["volumes"]["by_shard"]], j["volumes"]["snapshots_max"]')" \
	"([(0, 1000000), (1, 1000000), (2, 1000000)], 1000000)" "limits are reported for each shard"

# ---- renaming ----
for shard in 0 1 2; do
	ls "a/home/100$shard" "b/home/100$shard" >/dev/null
	try "a home on shard $shard is renamed" mv "a/home/100$shard" "a/home/user$shard"
	is "$(stat -c %n {a,b}/home/{100,user}$shard/.snap/ 2>/dev/null | paste -sd " ")" \
		"a/home/user$shard/.snap/ b/home/user$shard/.snap/" "on both mounts"
done
commands_end
