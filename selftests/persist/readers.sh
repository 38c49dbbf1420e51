#!/bin/bash
# The recall of a lease that a daemon has inherited completes beside readers of the file.
# lane: long
# parallel: yes
# timeout: 300
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "there is no client to upgrade"
kernel_need fuse-resend fuse-epoch

cluster_start
cluster_mount a persist
cluster_mount b
try "reads follow another mount's writes across upgrades" python3 "$T_TOP/selftests/persist/readers.py"
fails "the client was not evicted" grep fenced claudefsd.log
cluster_end
done_testing
