#!/bin/bash
# A mount that walks a tree much larger than its cache gives back the leases that came with the answers, of directories and of
# files with several links, which govern their own attributes: else the server could remember no more some day.
# lane: ci
# timeout: 300
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_real || skip_all "this is about claudefs mount"
leases() { # dir|file: how many the server counts
	"$T_BIN/claudefs" status --json "$CLUSTER_ADDR" | python3 -c "
import json, sys
def find(v):
    if isinstance(v, dict):
        if '$1_leases' in v: return v['$1_leases']
        v = list(v.values())
    return next((n for n in map(find, v) if n is not None), None) if isinstance(v, list) else None
print(find(json.load(sys.stdin)))"
}
few() { [ "$(leases "$1")" -lt 600 ]; }

cluster_start
cluster_mount a
mkdir "$T_DIR/a/tree" && (cd "$T_DIR/a/tree" && mkdir d{1..1200} && touch d{1..1200}/f &&
	python3 -c 'import os; [os.link(f"{name}/f", f"{name}/g") for name in os.listdir()]')
cluster_umount a
cluster_mount b cache_entries=256
n=$(find "$T_DIR/b/tree" -type f -links 2 -printf '%i\n' | sort -u | wc -l)
is "$n" 1200 "a tree of files with two names is found"
diag "leases on directories: $(leases dir), on files: $(leases file)"
for what in dir file; do
	wait_for 60 few "$what" && ok "leases on what has left the cache are returned: $what" ||
		not_ok "leases on what has left the cache are returned: $what" "$(leases "$what")"
done
cluster_end
done_testing
