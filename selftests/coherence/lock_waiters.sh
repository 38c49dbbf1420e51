#!/bin/bash
# Hundreds of blocking lock requests (thousands in the long lane) all get their turn, stay
# killable, and hold up neither the mount, other locks nor deadlock detection.
# lane: long
# parallel: yes
# tiers: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

count=3000
! in_gate || count=400
cluster_start
cluster_mount a
cluster_mount b
PYTHONPATH=$T_TOP/selftests/lib tap_from python3 -B "$T_TOP/selftests/coherence/lock_waiters.py" a b $count
fails "no connection exceeded its credits" "" grep 'more requests in flight' claudefsd.log
cluster_end
done_testing
