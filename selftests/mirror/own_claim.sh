#!/bin/bash
# An agent that has lost its session in an outage takes its end over, and does not wait for the
# leader to fence that session.
# lane: long
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/mirror_faults.sh"

SITE_SIZE=([a]=256M [b]=256M)
mirror_begin
mirror_pair v --interval 1s
expect_sync a/v b/v "a first round"
site_kill server-a
try "the agent gives its connection up" wait_for 120 grep -q "disconnected" agent-a.log
sleep 25 # and its attempt to close the session
site_server a
echo later >a/v/later
try "rounds go on" wait_for 120 test -e b/v/later
lacks "before that session is fenced" "fenced" cat server-a.log
mirror_end
