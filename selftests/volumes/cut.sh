#!/bin/bash
# A snapshot or clone is a state that existed: under git, SQLite and checkpoints on two mounts, each
# one passes the programs' own checks.
# lane: long
# timeout: 1800
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_real || skip_all "this needs a real server"
check() { # MOUNT MOUNT COPIES
	is "$(python3 "$T_TOP/selftests/volumes/cut.py" "$@" | xargs)" \
		"git 0 sqlite 0 checkpoint 0 order 0 failed programs 0" "$3 copies under $1 and $2 mounts"
}

cluster_start
cluster_mount strict
cluster_mount nowsync nowsync
check strict nowsync 112 # a tenth are clones
cluster_mount cto cache=cto
cluster_mount none cache=none
check cto none 112
cluster_end
done_testing
