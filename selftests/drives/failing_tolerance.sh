#!/bin/bash
# Two drives fail together, and stay in service for the data that only they have. Neither health nor
# `meta lost` counts on their replicas.
# lane: long
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/mistakes.sh"

both_fail() { [ "$(target ls | grep -c ' failing ')" = 2 ]; }

servers_begin
CLUSTER_ADDR=127.0.0.1:9511,127.0.0.1:9512,127.0.0.1:9513
for i in 1 2 3; do
	two_disks $i $'members = 1@127.0.0.1:9511 2@127.0.0.1:9512 3@127.0.0.1:9513\ncopies = 2' \
		"dedicated_journal = on"
	server_start $i
done
try "the cluster settles" wait_for 60 nodes_settled
for prefix in a b c; do write_files $prefix; done
try "the data survives one drive" says 3 '^survives .* data: 1 drive'

truncate -s 0 1.data 2.data
try "two drives are failing" wait_for 60 both_fail
try "the data survives no further drive" wait_for 10 says 3 '^survives .* data: 0 drives'
claudefs meta lost "$CLUSTER_ADDR" >listing 2>errors
is $? 1 "meta lost fails"

replace() { # SERVER
	truncate -s 256M "spare$1.img"
	claudefs target replace --config "$1.conf" $(($1 + 100)) "$T_DIR/spare$1.img" >"replace$1.log" 2>&1
}
replace 1 &
replacing=$!
try "a replacement names the other failing drive" wait_for 30 grep -q "target 102 .* failing too" replace1.log
replace 2
wait $replacing
is "$(cat replace?.log | grep -c 'restore or delete the files')" 2 "both replacements ask for a restore"
claudefs meta lost --null "$CLUSTER_ADDR" 2>errors | tr '\0' '\n' | sort >restorable

cluster_mount a
(cd a && for file in *; do cat "$file" >/dev/null 2>&1 || echo "/$file"; done) | sort >unreadable
try "some files cannot be read" test -s unreadable
is "$(sed 's/^unreachable: //; s/^lost: //' listing | sort)" "$(cat unreadable)" "the first list has named exactly those"
is "$(cat restorable)" "$(cat unreadable)" "and so has the list for the restore"
cluster_umount a
for i in 1 2 3; do cluster_kill9 "server$i"; done
done_testing
