#!/bin/bash
# The Python package on volumes of added shards.
# lane: long
# timeout: 900
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/python.sh"

cluster_real || skip_all "the library needs a server"
python_use test
python_install
cluster_start
cluster_mount a
for id in 1 2; do try "shard $id is added" claudefs shard add "$CLUSTER_ADDR"; done
try "each test gets a volume" claudefs volume auto a
python_test filesystem.py file.py tables.py checkpoint.py
like "$(claudefs volume ls --json a)" '"shard": *2' "they have used an added shard"
cluster_end
done_testing
