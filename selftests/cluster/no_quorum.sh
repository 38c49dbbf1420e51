#!/bin/bash
# A follower that only its leader cannot reach is named in its report, which advises no restore.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/netns.sh"

report() { "$T_BIN/claudefs" health "$NETNS_NET.$follower:9510"; }
lags() { mktemp -d -p a >/dev/null && sync a && report | tee report | grep -q 'no quorum.*lacks committed entries'; }

netns_begin
netns_three
cluster_mount a
leader=$(netns_pick leader)
follower=$((leader % 3 + 1))
netns_drop "$leader" "$follower"
try "the follower learns from the third server that it lags" wait_for 30 lags
like "$(<report)" "no quorum: server [^ ]+ has no contact with a leader.*links" "the report names it, and its links"
lacks "... and advises nothing destructive" 'restore|format' cat report
netns_heal
try "it catches up" wait_for 90 servers_up
cluster_umount a
servers_stop
cluster_end
done_testing
