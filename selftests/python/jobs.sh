#!/bin/bash
# Python programs that exit, fork and get signals behave as on a mount, and share a node with others.
# lane: long
# timeout: 900
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/python.sh"

cluster_real || skip_all "the library needs a server"
python_use gate
python_install
T_TLS=1
LEASE_MS=300000 # a test that waits for a full lease times out
cluster_start
cluster_mount m
python_test shared_node.py guest.py differential.py
cluster_end
done_testing
