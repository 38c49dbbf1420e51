#!/bin/bash
# A file that is removed soon after it was written costs one request: the answer says that nobody else has it, so that there is nothing to save
# or to ask. Where another mount has it open, that one keeps all that was written.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "this counts requests of claudefs mount"

asked() { # OPERATION...: requests of a so far
	"$T_BIN/claudefs" status --json "$T_DIR/a" | python3 -c "
import json, sys
r = json.load(sys.stdin)['requests']
print(sum(r.get(op, 0) for op in sys.argv[1:]))" "$@"
}

cluster_start
cluster_mount a
mkdir "$T_DIR/a/d"
before=$(number asked getattr commit)
for ((i = 0; i < 50; i++)); do echo "soon gone" >"$T_DIR/a/d/f$i" && rm "$T_DIR/a/d/f$i"; done
try "the removals are counted" test "$(asked unlink)" -ge 50
n=$(($(number asked getattr commit) - before))
[ "$n" -lt 10 ] && ok "nothing is asked or saved for 50 files" || not_ok "nothing is asked or saved for 50 files" "$n requests"

cluster_mount b
echo old >"$T_DIR/a/d/g"
exec 5<"$T_DIR/b/d/g"
echo new >"$T_DIR/a/d/g"
rm "$T_DIR/a/d/g"
is "$(cat <&5)" new "who has it open on another mount reads what was written last"
exec 5<&-
cluster_end
done_testing
