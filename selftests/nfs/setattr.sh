#!/bin/bash
# The kernel's NFS server truncates without an open file, and calls no fsync after a SETATTR. Such
# changes survive the client's death. A client that cannot see its callers takes each for that server.
# lane: gate
# timeout: 120
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "there is no client to kill"

LEASE_MS=3000
cluster_start
cluster_mount a
cluster_mount gateway writeback_delay=3600
cluster_mount_unobserved blind
try "the changes succeed" python3 -c "import os
for name in 'extended', 'cut':
    with open('gateway/' + name, 'w') as file:
        file.write('unstable')
os.truncate('gateway/extended', 5000)
os.truncate('gateway/cut', 3)"
cluster_kill9 gateway
is "$(stat -c %s a/extended) $(cat a/cut)" "5000 uns" "truncate(2) is durable"

# cp and tar set only the mtime, which can wait for the data.
try "a new file gets an old mtime" sh -c 'echo unstable >blind/dated && touch -m -d @1234 blind/dated'
cluster_kill9 blind
is "$(stat -c %Y a/dated)" 1234 "an unseen caller's mtime is durable"
cluster_end
done_testing
