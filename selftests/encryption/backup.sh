#!/bin/bash
# With a key file, metadata leaves the server only encrypted, and backups outlast a key change.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/encryption/lib.sh"

backup() { cfs meta backup "$1" "$CLUSTER_ADDR"; }
restore() { cfs meta restore --config claudefsd.conf --yes "$1"; }

like "$(cfs key create key)" 'Back up this file' "a new key comes with advice"
is "$(stat -c %a key)" 600 "it is private"
fails "it is never overwritten" 'it exists' cfs key create key
create_keys new
first=$(key_id key)
cluster_start 256M
cluster_mount a nowsync
write_markers a
for i in {1..200}; do printf '%3000s' "$i" >"a/$i"; done # the image needs several replies
cluster_umount a
try "a plain backup is taken" backup plain
try "it shows the marker" shows_marker plain

restart_with_key key
like "$(backup before)" "encrypted with key $first" "a backup names its key"
try "meta lost uses the server's key" cfs meta lost --config claudefsd.conf "$CLUSTER_ADDR"
fails "two changes do not run at once" 'another change' flock key "$T_BIN/claudefs" key change --config claudefsd.conf new
try "the key is changed" cfs key change --config claudefsd.conf new
like "$(backup after)" "encrypted with key $(key_id new)" "the running server uses the new one"
mv key moved
fails "there is no backup without the key" 'cannot use the key file' backup none
mv moved key
sed "/^\[server\]/a log_file = $T_DIR/key" claudefsd.conf >leaky.conf
cfs doctor --config leaky.conf --report report >/dev/null
try "a bug report has a log into which keys were pasted" grep -q 'ClaudeFS encryption keys' report
lacks "but it has no key" "$(tail -n 1 new | cut -d- -f4)" cat report claudefsd.log
cluster_stop

set_key ''
fails "a restore needs a key" "key $first, but the configuration has no key_file" restore before
set_key new
fails "it names the one that it lacks" "key $first, which is not in the key file" restore before
cp after swapped
dd if=after of=swapped bs=64 skip=257 seek=513 count=256 conv=notrunc status=none
fails "it refuses a misplaced frame" 'fails authentication' restore swapped
head -c -16384 after >short
fails "it refuses a truncated file" truncated restore short
try "the new key alone restores a new backup" restore after
set_key key
like "$(restore plain)" 'not encrypted.*Done' "a plain backup is restored, with a warning"
output=$(restore before)
like "$output" Done "the changed key file restores an old backup"
replaced=$(sed -n 's/^The replaced metadata is saved as //p' <<<"$output")
try "the metadata that this has replaced can be restored too" restore "$replaced"
fails "no encrypted backup shows the marker" '' shows_marker before after "$replaced"
cluster_restart
cluster_mount a
try "the files are intact" has_markers a
cluster_end
done_testing
