#!/bin/bash
# Each way to read moves an old access time, and nothing else does.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/atime/lib.sh"
cluster_real || skip_all "this is about the client's reports"
T_TLS=1

reports() { # MOUNT
	claudefs client ls --json "$CLUSTER_ADDR" |
		jq -r --arg name "/$1" 'first(.[] | select(.name | endswith($name))).atime'
}
reports_none() { [ "$(reports "$1")" = no ]; }
has_inherited() { claudefs sync p && [ "$(accessed seen/persist)" = "closed open" ]; }

cluster_start 256M
cd "$T_DIR" || exit 1
cluster_mount seen cache=none,noatime
atime_mount a
like "$(claudefs status "$CLUSTER_ADDR")" "accesses are recorded since 2" "status has the date"

mkdir a/{ways,not,set,modes}
make_old a/ways/{read,direct,rdwr,library}
cp /bin/true a/ways/exec
touch -d '90 days ago' a/ways/exec
times=$(stat -c '%y %z' seen/ways/*)
cat a/ways/read >/dev/null
dd if=a/ways/direct of=/dev/null iflag=direct bs=4k status=none
cat <>a/ways/rdwr >/dev/null
a/ways/exec
"$T_BIN/../examples/claudefs_cat" "$CLUSTER_ADDR" /ways/library tls/client >/dev/null
atime_report a
is "$(accessed seen/ways)" "direct exec library rdwr read" "reads move the access time"
is "$(stat -c '%y %z' seen/ways/*)" "$times" "and no other time"
is "$(stat -c %x a/ways/read)" "$(stat -c %x seen/ways/read)" "the reader sees the stored one"

make_old a/ways/{killed,source}
cluster_mount doomed
cat doomed/ways/killed >/dev/null
cluster_kill9 doomed
try "a clone reads its source" claudefs clone a/ways/source a/copy
like "$(accessed seen/ways)" "killed .* source" "that counts, as does the read of a killed client"

make_old a/set/{here,there,chmod,again}
cat a/set/* >/dev/null
touch -a -d '80 days ago' a/set/{here,again} seen/set/there
chmod 600 seen/set/chmod
cat a/set/again >/dev/null
atime_report a
is "$(accessed seen/set)" "again chmod" "only utimes overrides an earlier access"

make_old a/not/{flag,option,written,snapshot} a/certificate
mkdir a/not/.snap/s
claudefs clone a/not/.snap/s/snapshot a/restored >/dev/null
read_noatime a/not/flag
cat seen/not/option a/not/.snap/s/snapshot >/dev/null
echo more >>a/not/written
claudefs cert issue --read-only tls client reader tls/reader >/dev/null
cluster_mount reader "relatime,tls=$T_DIR/tls/reader"
CLUSTER_ADDR=$CLUSTER_ADDR:/not/.snap/s cluster_mount frozen relatime
try "restricted mounts read" cat reader/certificate frozen/snapshot
is "$(accessed seen | grep -o certificate)" certificate "a read-only certificate counts"
is "$(reports a) $(reports seen) $(reports reader)" "yes no yes" "client ls says who reports"
is "$(claudefs client ls "$CLUSTER_ADDR" | awk 'NR == 1 { print $7, $8 }')" "certificate name" \
	"a pipe gets the columns of the releases"
like "$(script -qc "claudefs client ls $CLUSTER_ADDR" /dev/null)" " atime " "a terminal gets one more"
try "the mount of a snapshot does not" wait_for 30 reports_none frozen
like "$(<client-frozen.log)" "not recorded: the mount shows a snapshot" "relatime warns"
like "$(claudefs mount -o remount,relatime none seen 2>&1)" "with noatime" "and in a remount"
cluster_umount reader
cluster_umount frozen
atime_report a
atime_report seen
is "$(accessed seen/not)" "" "none of these accesses is recorded"

claudefs cert issue --confine /modes --root-squash tls client tenant tls/tenant >/dev/null
for options in ro nowsync cache=cto,pass_min=0 cache=none "tls=$T_DIR/tls/tenant"; do
	make_old a/modes/file
	CLUSTER_ADDR=$CLUSTER_ADDR:/modes cluster_mount b "$options"
	cat b/file >/dev/null
	cluster_umount b
	is "$(accessed seen/modes)" file "an unmount reports the accesses, with ${options/$T_DIR/}"
done

make_old a/modes/file
CLUSTER_ADDR=$CLUSTER_ADDR:/modes cluster_mount b "tls=$T_DIR/tls/tenant"
cat b/file >/dev/null
fails "a squashed root cannot set times" "not permitted|denied" touch -c -a -d 2001-01-01 b/file
cluster_umount b
is "$(accessed seen/modes)" file "a refused utimes overrides no access"

if kernel_has fuse-resend; then
	mkdir a/persist
	make_old a/persist/{closed,open}
	atime_mount p persist
	cat p/persist/closed >/dev/null
	claudefs upgrade p >/dev/null
	is "$(accessed seen/persist)" closed "a client reports its accesses before an upgrade"
	exec 3<p/persist/open
	kill -KILL "$(claudefs status --json p | jq .pid)"
	try "after a crash, its successor reports the open files" wait_for 60 has_inherited
	exec 3<&-
	cluster_umount p
else
	skip "the kernel has no persistent mounts"
fi

cluster_umount a
cluster_umount seen
cluster_stop
try "fsck finds nothing" cluster_fsck
cluster_end
done_testing
