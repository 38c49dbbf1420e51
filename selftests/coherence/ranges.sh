#!/bin/bash
# Mounts that write disjoint records of one file cache them under range leases, and every call on
# any mount still sees them. The long lane adds a restart of the server and an eviction.
# lane: gate,long
# parallel: yes
# timeout: 400
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_real || skip_all "another file system"
export PYTHONPATH=$T_TOP/selftests/lib PYTHONDONTWRITEBYTECODE=1
ranges() { tap_from python3 "$T_TOP/selftests/coherence/ranges.py" "$@"; }

cluster_start 2G
for mount in a b c; do cluster_mount $mount writeback_delay=3600; done
ranges counts
if in_gate; then
	ranges model "$T_SEED" 4
else
	ranges model "$T_SEED" 60
	python3 "$T_TOP/selftests/coherence/ranges.py" failover >failover.tap 2>&1 &
	writer=$!
	wait_for 60 test -e cached
	cluster_kill9 server
	cluster_restart
	touch restarted
	wait $writer
	is $? 0 "the writer outlasts the restart"
	tap_from cat failover.tap
	ranges eviction "$(cluster_pid a)"
fi
cluster_end
done_testing
