#!/bin/bash
# A shard that is restored to the middle of a move shows an error, never an empty volume.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/mirror.sh"

commands_begin
for id in 1 2; do try "shard $id is added" claudefs shard add "$CLUSTER_ADDR"; done
for volume in copying created; do
	claudefs volume create --shard 1 a/$volume
	echo data >a/$volume/file
done

# An agent that stops the command shows the name of the copy, which is then made again by hand.
printf '#!/bin/bash\nkill -KILL %s\n' "\$PPID" >bin/claudefs-mirror
chmod +x bin/claudefs-mirror
move() { claudefs volume move --yes --json "$@"; }
move a/created --shard 2 2>/dev/null
copy=$(echo a/.move-*)
try "a move is cancelled" move a/created --shard 1
claudefs volume create --shard 2 "$copy"
move a/copying --shard 2 2>/dev/null
try "a backup has a copy that is a replica, and one that is not yet" claudefs meta backup saved "$CLUSTER_ADDR"
cp --remove-destination "$T_BIN/claudefs-mirror" bin/
try "the first move ends" move a/copying --shard 2

cluster_umount a
cluster_umount b
cluster_stop
try "the destination is restored" claudefs meta restore --config claudefsd.conf --yes saved.shard2
cluster_restart
cluster_mount a
cluster_mount b
refused "Link has been severed" "the volume cannot be listed" ls a/copying
refused "Link has been severed" "its files do not look deleted" cat a/copying/file
refused "Link has been severed" "nor can the other copy" ls "$copy"
names_it() { [[ $(claudefs meta lost "$CLUSTER_ADDR" 2>&1) =~ incomplete:\ /copying ]]; }
try "meta lost names it" wait_for 60 names_it
fails "and fails" "incomplete" claudefs meta lost "$CLUSTER_ADDR"
reports_it() { [[ $(claudefs health "$CLUSTER_ADDR") =~ mirror\ /copying:.*during\ its\ move ]]; }
try "so does health" wait_for 60 reports_it
refused "during its move" "a move does not hide it" move a/copying --shard 2
refused "during its move" "nor does resume" claudefs mirror resume --force a/copying
try "it can be given up" claudefs mirror remove --force a/copying
try "and removed" wait_for 30 rmdir a/copying
commands_end
