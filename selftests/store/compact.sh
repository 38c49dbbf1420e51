#!/bin/bash
# What a file that is written over in small pieces holds is given back by itself, while others read it; not a byte of it changes, nor
# its times; `compact = off` leaves it as it is.
# lane: long
# timeout: 400
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_real || skip_all "this needs a store"
figure() { # EXPRESSION of the status document d
	"$T_BIN/claudefs" status --json "$CLUSTER_ADDR" | python3 -c "import json, sys; d = json.load(sys.stdin); print(int($1))"
}
held() { figure 'd["targets"][0]["live_bytes"] >> 20'; }
at_most() { [ "$(held)" -le "$1" ]; }
cluster_start 4G
cluster_stop
sed -i '/^\[server\]/a compact = off' "$T_DIR/claudefsd.conf"
cluster_restart
cluster_mount a
try "a file of 32 MiB is written over four times in pieces" "$T_PROGS/rewrite" "$T_DIR/a/f" "$T_DIR/copy" 32 128 1
before=$(held)
diag "it holds $before MiB"
[ "$before" -gt 100 ] && ok "it holds more than three times its size" || not_ok "it holds more than three times its size" "$before MiB"
sleep 12
is "$(figure 'd["compact"]["files"]')" 0 "nothing happens while compact = off"
cluster_umount a
cluster_stop
sed -i '/^compact/d' "$T_DIR/claudefsd.conf"
cluster_restart
cluster_mount a
cluster_mount b
times=$(stat -c '%y %z %s %b' "$T_DIR/a/f")
bad=0
# what is dead is kept for a minute, for who still reads it
for ((i = 0; i < $(slow 120); i++)); do
	cmp "$T_DIR/a/f" "$T_DIR/copy" >&2 || bad=$((bad + 1))
	! at_most 64 || break
	sleep 1
done
is "$bad" 0 "whoever reads it meanwhile sees the same bytes"
at_most 64 && ok "then it holds less than twice its size" || not_ok "then it holds less than twice its size" "$(held) MiB"
diag "it holds $(held) MiB; $(figure 'd["compact"]["written_bytes"] >> 20') MiB were moved"
is "$(stat -c '%y %z %s %b' "$T_DIR/b/f")" "$times" "its times and sizes are as they were"
try "and its bytes, on another mount" cmp "$T_DIR/b/f" "$T_DIR/copy"
is "$(figure 'd["compact"]["failures"]')" 0 "nothing failed"
cluster_umount a
cluster_umount b
cluster_stop
try "fsck finds nothing" cluster_fsck
cluster_end
done_testing
