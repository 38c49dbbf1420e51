#!/bin/bash
# A recovery point uploads the changes, pins no metadata while it waits, and restores.
# lane: ci
# parallel: yes
# timeout: 900
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"

s3_start fake
cluster_start 256M
tier_restart "checkpoint_seconds = 86400"
cluster_mount a nowsync
mkdir a/set
touch a/set/{1..3000}
try "a first point" tier flush a
full=$(s3_bytes PUT 'state/|points/')
s3_count_reset
touch -d 2001-01-01 a/set/{1..10}
rm a/set/11
try "a second one" tier flush a
try "uploads a small part of that" test "$(s3_bytes PUT 'state/|points/')" -lt $((full / 50))

state_bytes() { stat -c %s "$(find "$T_DIR" -name data.mdb)"; }
touch a/set/12
s3_fault hold verb=PUT key=state/
s3_count_reset
tier flush a &
flushing=$!
is_held() { [ "$(s3_count PUT hold)" != 0 ]; }
try "a third one waits for the bucket" wait_for 30 is_held
before=$(state_bytes)
cluster_mount b
touch -d 2002-01-01 b/set/{1000..2500}
try "changes meanwhile do not grow the metadata" test "$(state_bytes)" -lt $((2 * before))
s3_fault_clear
wait $flushing
is $? 0 "it completes"
try "and so does a fourth" tier flush a

describe() { find "$1/set" -printf '%P %T@ %i\n' | sort; }
wanted=$(describe b)
cluster_end
rm -r "$(dirname "$(find "$T_DIR" -name data.mdb)")"
printf '[server]\nlisten = 127.0.0.1:9512\nstate_dir = %s\n[target.0]\npath = %s\n' \
	"$T_DIR/restored" "$T_DIR/restored.img" >restored.conf
tier_section >>restored.conf
restore() { tier restore --config restored.conf --size 256M --take-over --no-owner-check 2>&1; }
first=$(s3_ls fs/state/ | head -n 1 | cut -d' ' -f1)
s3_corrupt "$first" 0
s3_corrupt "$(tier_spare "$first")" 0
like "$(restore)" "part 0 of its metadata is corrupt$" "a part that both points need is no reason to try the older one"
s3_corrupt "$(tier_spare "$first")" 0
s3_rm "${first%0}1"
for key in $(s3_ls fs/points/ | cut -d' ' -f1); do s3_corrupt "$key" 4; done
like "$(restore)" "^restored" "second copies replace corrupt and missing keys"
"$T_BIN/claudefsd" --config restored.conf 2>restored.log &
server=$!
cleanup stop_pid $server
CLUSTER_ADDR=127.0.0.1:9512
try "the server starts" wait_for 30 tier_health_says "health +healthy"
cluster_mount c
is "$(describe c)" "$wanted" "with all changes"
cluster_umount c
done_testing
