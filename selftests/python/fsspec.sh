#!/bin/bash
# The installed Python package: fsspec's abstract suite and files; in the long lane also forks.
# lane: gate,long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/python.sh"

cluster_real || skip_all "the library needs a server"
python_use gate
python_install
LEASE_MS=300000 # a test that waits for a full lease times out
cluster_start
tests=(abi.py abstract.py file.py job_label.py links.py)
in_gate || tests+=(filesystem.py processes.py)
python_test "${tests[@]}"
is "$(find tmp -name 'claudefs-*')" "" "no cache directory is left"
cluster_end
done_testing
