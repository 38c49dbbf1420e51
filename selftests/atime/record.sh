#!/bin/bash
# The record of accesses starts again after each event that can have lost some.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/wall_clock.sh"
cluster_real || skip_all "this steps the server's clock"
wall_begin

step_to_day() { wall_step server "$1" && touch a; }
first_day() { # of shard 0's record, rounded
	local since
	since=$(number cluster_status 's["node"]["atimes_since"]')
	echo $(((since - start + 43200) / 86400))
}
volume_days() { # the same for the root volume, and then for the other one
	claudefs volume ls --json a | jq -r --argjson start "$start" \
		'[.volumes | sort_by(.path)[] | (.atimes_since - $start) / 86400 | round] | join(" ")'
}

cd "$T_DIR" || exit 1
start=$EPOCHSECONDS
wall_step server 0
wall_with server cluster_start 256M
cluster_mount a
step_to_day 10
is "$(first_day)" 0 "the record grows as the days pass"

claudefs shard add "$CLUSTER_ADDR" >/dev/null
claudefs volume create --shard 1 a/volume >/dev/null
step_to_day 20
try "a volume moves" claudefs volume move --yes a/volume --shard 0
is "$(first_day)" 20 "the record starts again on its new shard"
is "$(volume_days)" "0 20" "but for no other volume"

step_to_day -30
step_to_day 30
is "$(first_day)" 30 "it starts again after the clock was behind"
is "$(volume_days)" "30 30" "for every volume"
step_to_day 900
claudefs volume move --yes a/volume --shard 1 >/dev/null
claudefs volume move --yes a/volume --shard 0 >/dev/null
step_to_day 40
is "$(first_day)" 40 "and after the clock was ahead"
is "$(volume_days)" "40 40" "also for a volume that arrived meanwhile"

step_to_day 50
claudefs meta backup image "$CLUSTER_ADDR" >/dev/null
cluster_umount a
cluster_stop
try "a backup is restored" claudefs meta restore --config claudefsd.conf --yes image
wall_with server cluster_restart
cluster_mount a
is "$(first_day)" 50 "the record starts again after a restore"
is "$(volume_days)" "50 50" "for every volume"
cluster_end
done_testing
