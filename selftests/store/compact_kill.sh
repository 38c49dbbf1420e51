#!/bin/bash
# kill -9 of the server while it moves what is left of objects: four times (T_LONG=1: twelve; T_KILLS=n). The file has every byte that
# was written, and of the objects that were on their way nothing stays behind.
# lane: long
# timeout: 500
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "there is no server to kill"

figure() { # EXPRESSION of the status document d
	"$T_BIN/claudefs" status --json "$CLUSTER_ADDR" | python3 -c "import json, sys; d = json.load(sys.stdin); print(int($1))"
}
moving() { [ "$(figure 'd["compact"]["objects"]')" -gt 0 ]; }
cluster_start
cluster_mount a
kills=${T_KILLS-$(long 4 12)}
for ((round = 1; round <= kills; round++)); do
	try "round $round: written over in pieces" "$T_PROGS/rewrite" "$T_DIR/a/f" "$T_DIR/copy" 64 128 "$round"
	wait_for 30 moving && ok "round $round: it is being moved" || not_ok "round $round: it is being moved"
	sleep "0.$((RANDOM % 10))"
	diag "$(figure 'd["compact"]["objects"]') objects moved"
	cluster_kill9 server
	cluster_restart
	try "round $round: all is there" cmp "$T_DIR/a/f" "$T_DIR/copy"
done
# what was on its way is looked for 10 s after the start
sleep 25
cluster_umount a
cluster_stop
out=$("$T_BIN/claudefs" fsck --json --config "$T_DIR/claudefsd.conf") && ok "fsck finds nothing" || not_ok "fsck finds nothing" "$out"
like "$out" '"unreferenced_objects": 0' "nothing is left behind"
cluster_restart
cluster_mount b
try "all is there after a new start" cmp "$T_DIR/b/f" "$T_DIR/copy"
cluster_end
done_testing
