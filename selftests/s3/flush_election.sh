#!/bin/bash
# A flush fails if it has gone on without an unreadable object, also when another leader ends it.
# lane: long
# parallel: yes
# timeout: 90
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/tolerance/lib.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"
. "$T_TOP/selftests/lib/recover.sh"

has_sent() { [ "$(s3_count PUT blobs/)" -ge "$1" ]; }

s3_start fake
racks_found a b c "$(tier_section 'mode = tiered')"
s3_fault hang verb=PUT key=blobs/ count=1
tier_write a/slow 1
"$T_BIN/claudefs" s3 flush a >earlier.log 2>&1 &
cleanup stop_pid $!
try "an earlier upload hangs" wait_for 30 has_sent 1
damage_write a/marked
cluster_sync a
try "all replicas of a file are corrupted" damage_toggle {1,2,3}.img

"$T_BIN/claudefs" s3 flush a >flush.log 2>&1 &
flush=$!
cleanup stop_pid $flush
tier_expect_health "its upload fails" data_lost
sleep 7 # the next blob omits an object that has been corrupt for 5 s
tier_write a/next 1
"$T_BIN/claudefs" s3 flush a >later.log 2>&1 &
later=$!
cleanup stop_pid $later
try "the next blob is sent" wait_for 30 has_sent 2
try "the flush still waits for the first" kill -0 $flush
kill "$later" # it would make the next leader try the object again
leader=$(servers_leader)
servers_stop "$leader"
server_start "$leader"
s3_fault_clear
wait $flush
is $? 1 "it fails"
like "$(<flush.log)" "cannot be read from flash" "and says why"
racks_end
