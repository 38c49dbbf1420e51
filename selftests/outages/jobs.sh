#!/bin/bash
# A client that cannot see its callers fences them all after the loss of an exclusive flock. A
# removal that waits for its job's files in an outage can be killed, and then removes nothing.
# lane: long
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "there is no client to evict"

LEASE_MS=$(slow 3000) cluster_start
cluster_mount_unobserved unseen
mkdir unseen/{locked,free}
exec {lock}>unseen/locked/lock
flock "$lock"
session=$(cluster_session unseen)
is_evicted() { [ "$(cluster_session unseen)" != "$session" ] && touch unseen/free/file; }
cluster_evict unseen
try "the client is evicted, and writes in other directories" wait_for 60 is_evicted
fails "an unknown caller is fenced" "Input/output error" touch unseen/locked/file
exec {lock}>&-
try "until the lock is closed" touch unseen/locked/file
cluster_umount unseen

cluster_mount a writeback_delay=3600
echo old >a/old
sync a/old
echo new | tee a/new >a/newer
flushes() { claudefs status --json a | python3 -c 'import json, sys; print(json.load(sys.stdin)["requests"].get("commit", 0))'; }
stat a/old >/dev/null
before=$(number flushes)
is_committing() { (($(flushes) > before)); }
suspend_pid "$(cluster_pid server)"
python3 -c 'import os; os.unlink("a/old")' &
remover=$!
sleep 1
kill -KILL $remover
try "a removal that waits for write-back can be killed" wait_for 30 tap_gone $remover
kill -CONT "$(cluster_pid server)"
wait $remover 2>/dev/null
try "its write-back had begun" is_committing
is "$(cat a/old a/new a/newer | xargs)" "old new new" "and it has removed nothing"
cluster_end
done_testing
