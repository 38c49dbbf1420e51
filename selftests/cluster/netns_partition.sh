#!/bin/bash
# A follower, then the leader, is cut off from all hosts, or from the other servers only.
# Writers on two mounts go on without an error, and a new mount finds all that was acknowledged.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/netns.sh"
. "$T_TOP/selftests/lib/failures/load.sh"

netns_case partition peers
