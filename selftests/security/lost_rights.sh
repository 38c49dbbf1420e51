#!/bin/bash
# A restricted client loses a right while it uses it. A confined one gets errors, and never sees an
# empty directory or a missing file. A squashed one stops writing a file that root has taken over.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/library.sh"
. "$T_TOP/selftests/lib/shard_client.sh"

cluster_real || skip_all "this needs a real server"
denied() { fails "$1" "Permission denied" "${@:2}"; } # WHAT COMMAND...

T_TLS=1
cluster_start
add_shards 1
claudefs cert issue --confine /teams/red tls client red tls/red
claudefs cert issue --root-squash tls client squashed tls/squashed
cluster_mount a
mkdir -p a/teams/red/{data,gone}
volume_on 1 a/teams/red/volume
for dir in . data volume; do echo text >a/teams/red/$dir/file; done
claudefs snapshot create a/teams/red/volume monday >/dev/null
cluster_sync a

# ---- confinement
CLUSTER_ADDR=$CLUSTER_ADDR:/teams/red cluster_mount red "tls=$T_DIR/tls/red"
exec 5<red/gone
rmdir a/teams/red/gone
is "$(perl -e 'opendir(my $dir, "/dev/fd/5") or die $!; print(grep(!/^\.\.?$/, readdir($dir)), $! + 0)')" 0 \
	"a directory that was removed is still empty"
exec 5<red/data 6<red/volume 7<red/volume/.snap/monday
mkdir a/teams/red/known
head -c 100k /dev/urandom >a/teams/red/known/file
ln -s file a/teams/red/known/link
cluster_sync a
stat red/known/{file,link} >/dev/null
lacks "status has no complaint" denied claudefs status red
mv a/teams a/groups
for dir in . data volume; do echo text >a/groups/red/$dir/later; done
for dir in red /dev/fd/{5,6}; do
	denied "$dir: a listing fails" ls "$dir/"
	denied "$dir: so does a lookup" stat "$dir/later"
	denied "$dir: and a creation" touch "$dir/new"
done
for call in cat "chmod 600" "truncate -s 0" "setfattr -n user.a" "ln -t red" rm; do
	# shellcheck disable=SC2086 # a command with its options
	fails "$call: a file whose entry is cached does not look deleted" "Permission denied|Stale" $call red/known/file
done
fails "nor does a link" "Permission denied|Stale" readlink -v red/known/link
fails "a snapshot is not empty either" "Permission denied" ls /dev/fd/7/
exec 5<&- 6<&- 7<&-
like "$(claudefs status red)" "! [0-9]+ requests were denied: the certificate is confined to what is at /teams/red now" \
	"status says why"
mv a/groups a/teams
is "$(cat red/{,data/,volume/}later | xargs)" "text text text" "the mount works again once the directory is back"
cluster_umount red

export PKG_CONFIG_PATH=${T_BIN%/bin}/lib/pkgconfig TMPDIR=$T_DIR
library_build confined "$T_TOP"/selftests/library/{confined,check}.c
tap_from ./confined "$CLUSTER_ADDR" tls/red

# ---- root squash
append() { echo more | dd of="$1" conv=notrunc,fsync oflag=append status=none; }
cluster_mount squashed "tls=$T_DIR/tls/squashed,writeback_delay=3600"
mkdir -m 1777 a/tmp
echo first >squashed/tmp/taken
chown 0:0 a/tmp/taken
denied "a file that root has taken over takes no further write" append squashed/tmp/taken
is "$(cat a/tmp/taken)" first "... and has the earlier ones"
install -m 666 /dev/null a/tmp/closed
append squashed/tmp/closed
chmod 644 a/tmp/closed
denied "nor does root's file after a chmod" append squashed/tmp/closed
install -m 644 /dev/null a/tmp/acl
setfacl -m u:1000:rw a/tmp/acl
append squashed/tmp/acl
setfacl -x u:1000 a/tmp/acl
denied "... or after a change of its ACL" append squashed/tmp/acl
volume_on 1 a/tmp/given
volume_on 1 a/tmp/seized
chown 1000:1000 a/tmp/given
chown 1000:1000 a/tmp/seized
chown 0:0 a/tmp/seized
try "the sticky bit follows the present owner of another shard's volume" mv squashed/tmp/{given,renamed}
fails "... also if that is root" "not permitted" mv squashed/tmp/{seized,mine}

# Each loop has a request in progress during the chown, and must end by itself.
for ((round = 0; round < $(by_lane 3 30); round++)); do
	: >squashed/tmp/busy$round
	# shellcheck disable=SC2016 # Perl's variables
	bounded perl -e 'open(my $f, ">>", $ARGV[0]) or exit; 1 while syswrite($f, "x")' squashed/tmp/busy$round &
	writer=$!
	# shellcheck disable=SC2016
	bounded perl -e '1 while chmod(04755, $ARGV[0])' squashed/tmp/busy$round &
	wait_for 30 test -s squashed/tmp/busy$round
	chown 0:0 a/tmp/busy$round
	wait $writer
	ended=$?
	wait $!
	is "$ended $? $(stat -c %a a/tmp/busy$round | tr 644 755)" "0 0 755" "a busy writer is stopped, and sets no set-user-ID bit"
done
cluster_end
done_testing
