#!/bin/bash
# Another mount's appends leave a file's data valid in a reader's cache.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_real || skip_all "another file system"
export PYTHONPATH=$T_TOP/selftests/lib PYTHONDONTWRITEBYTECODE=1
fetched() { python3 -c "from passthrough import counter; print(counter('r', 'data.read_net_bytes'))"; }

cluster_start
cluster_mount w
cluster_mount r
head -c 16M /dev/urandom | tee expected >w/file
sync w/file
for line in 1 2 3 4 5 6; do
	((line != 3)) || before=$(fetched)
	echo "line $line" | tee -a expected >>w/file
	try "the reader sees line $line" cmp expected r/file
done
try "after two reads, it fetches little more than the new lines" \
	test $(($(number fetched) - before)) -le $((1 << 20))
cluster_end
done_testing
