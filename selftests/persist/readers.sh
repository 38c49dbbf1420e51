#!/bin/bash
# After an upgrade, inherited files follow the writes and truncations of another mount.
# lane: long
# parallel: yes
# timeout: 300
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "there is no client to upgrade"
kernel_need fuse-resend

cluster_start
cluster_mount a persist
cluster_mount b
try "reads follow another mount's writes across upgrades" python3 "$T_TOP/selftests/persist/readers.py"
try "an inherited file takes a smaller size before the next write" python3 "$T_TOP/selftests/persist/sizes.py"
is "$(claudefs upgrade a 2>&1 >/dev/null)" "" "a mount of this release needs no remount"
fails "the client was not evicted" "" grep fenced claudefsd.log
cluster_end
done_testing
