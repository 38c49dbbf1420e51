#!/bin/bash
# Random operations with -o nowsync give what a plain directory gives, on one mount and on two.
# See lib/programs/model.c.
# lane: long
# timeout: 400
# parallel: yes
# tiers: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/nowsync.sh"

cluster_start
cluster_mount a nowsync
cluster_mount b nowsync
mkdir oracle
run() { # SEED MOUNT...
	tap_from "$T_PROGS/model" --seed "$1" --ops "${T_OPS-1500}" --procs 4 --noise 2 --dirs "${@:2}" \
		--oracle "$T_DIR/oracle"
}
for seed in $(seeds 31 32); do
	run "$seed" "$T_DIR/a" || break
done
try "operations were asynchronous" test "$(nowsync_count a operations)" -gt 0
for seed in $(seeds 33); do
	run "$seed" "$T_DIR/a" "$T_DIR/b" || break
done
try "delegations were recalled" test "$(($(nowsync_count a recalls) + $(nowsync_count b recalls)))" -gt 0
is "$(nowsync_count a lost) $(nowsync_count b lost)" '0 0' "the server accepted every one"
cluster_end
done_testing
