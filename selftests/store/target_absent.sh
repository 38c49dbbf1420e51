#!/bin/bash
# A server whose second target is not there starts without it, and says so: metadata, writing and what the first target holds work, what the
# other one holds is waited for, room comes back on the first one; with the target back all is there, without a restart by hand. Without
# the target that has the journal there is no start, nor is another journal begun.
# lane: long
# timeout: 400
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_real || skip_all "this is about a server's own files"
claudefs() { "$T_BIN/claudefs" "$@"; }
status() { claudefs status --json "$CLUSTER_ADDR" | python3 -c "import json, sys; d = json.load(sys.stdin); print($1)"; }
cluster_start 256M
cluster_stop
cluster_format "$T_DIR/second.img" --size 256M
cluster_restart
cluster_mount a
is "$(status "d['map']['targets']")" 2 "two targets"
dd if=/dev/urandom of="$T_DIR/random" bs=1M count=4 2>/dev/null
for i in {1..40}; do cp "$T_DIR/random" "$T_DIR/a/old$i"; done
cluster_sync a
objects=$(status "[t['objects'] for t in d['targets']]")
diag "objects on the targets: $objects"
cluster_umount a

cluster_kill9 server
mv "$T_DIR/second.img" "$T_DIR/away.img"
cluster_restart
like "$(cat "$T_DIR/claudefsd.log")" 'second.img: its device is not there' "it starts without the second target, and names it"
is "$(status "[t['state'] for t in d['targets']]")" "['up', 'degraded']" "status tells"
is "$(status "d['targets'][1]['path']")" "$T_DIR/second.img" "and which one it is"
cluster_mount a
try "new files are written" bash -c "for i in 1 2 3 4 5 6; do cp '$T_DIR/random' '$T_DIR/a/new'\$i && sync '$T_DIR/a/new'\$i || exit 1; done"
cluster_mount soft softerr,timeo=2
whole=0
for i in {1..40}; do ! dd if="$T_DIR/soft/old$i" bs=4M iflag=direct 2>/dev/null | cmp -s "$T_DIR/random" || whole=$((whole + 1)); done
cluster_umount soft
diag "$whole of 40 old files can be read"
[ "$whole" -gt 0 ] && [ "$whole" -lt 40 ] && ok "old files are there, or time out" || not_ok "old files are there, or time out" "$whole"
left() { status "d['targets'][0]['objects']"; }
before=$(left)
try "removing works" rm "$T_DIR"/a/old{1..20}
fewer() { [ "$(left)" -lt "$before" ]; }
try "and gives back what is on the first target" wait_for 120 fewer

head -c 100M "$T_DIR/away.img" >"$T_DIR/half" && mv "$T_DIR/half" "$T_DIR/second.img"
try "half a copy of the target is not taken in" wait_for 60 grep -q 'second.img is not used' "$T_DIR/claudefsd.log"
serves() { [ "$(status "[t['state'] for t in d['targets']]")" = "['up', 'degraded']" ]; }
try "and the server goes on as before" wait_for 60 serves
cluster_kill9 server
rm "$T_DIR/second.img"
cluster_restart
server=$(cluster_pid server)
starts() { grep -c ' serving on ' "$T_DIR/claudefsd.log"; }
wait_for 60 serves
starts_before=$(starts)
mv "$T_DIR/away.img" "$T_DIR/second.img"
whole() { [ "$(status "[t['state'] for t in d['targets']]")" = "['up', 'up']" ]; }
try "the target is taken in when it is back" wait_for 60 whole
is "$(cluster_pid server)" "$server" "by the same process" && tap_gone "$server" && not_ok "it lives"
is "$(starts)" "$starts_before" "which has not reopened its other target"
intact() { for i in {21..40}; do cmp "$T_DIR/random" "$T_DIR/a/old$i" || return 1; done; }
try "with all it holds" intact
try "what was written meanwhile is there, too" bash -c "for i in 1 2 3 4 5 6; do cmp '$T_DIR/random' '$T_DIR/a/new'\$i || exit 1; done"
cluster_umount a
cluster_stop

mv "$T_DIR/store.img" "$T_DIR/away.img"
mv "$T_DIR/state" "$T_DIR/old-state"
like "$(timeout 60 "$T_BIN/claudefsd" --config "$T_DIR/claudefsd.conf" 2>&1)" 'the target that has the journal, and .*store.img is missing.*--target-id 0' \
	"no start without the journal's target"
mv "$T_DIR/away.img" "$T_DIR/store.img"
cluster_restart
cluster_mount a
try "nothing is lost by the attempt" intact
cluster_end
try "fsck finds nothing wrong" cluster_fsck
done_testing
