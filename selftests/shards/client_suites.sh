#!/bin/bash
# Runs cases of other groups inside a volume on shard 1 (T_SHARD in lib/cluster.sh). T_CASES selects
# others. It has no network, so ganesha/build, which precedes it, must have fetched Ganesha.
# lane: long
# timeout: 2400
. "$T_TOP/selftests/lib/tap.sh"

cases="posix/names posix/data posix/locks posix/handles posix/open posix/xattr posix/model_two_mounts
	coherence/locks coherence/appends nowsync/coherence nowsync/model ganesha/protocol system/pairs"
export T_SHARD=1 T_PAIRS=${T_PAIRS:-'(cto|nowsync|library|nfs)-failover|library-tls|strict-erasure'}
for name in ${T_CASES:-$cases}; do
	dir=$T_DIR/${name/\//-}
	mkdir "$dir"
	diag "$name"
	if tap_from env -C "$dir" T_DIR="$dir" T_LANE=gate "$T_TOP/selftests/$name.sh"; then
		rm -f "$dir"/*.img
	fi
done
done_testing
