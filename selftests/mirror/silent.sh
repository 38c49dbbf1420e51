#!/bin/bash
# A round that lacks a silent client's data is marked, and a planned promotion is refused.
# A silent agent loses its claim.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/mirror_faults.sh"

SITE_SERVER=([a]='lease_ms = 3000')
mirror_begin
try "a mirror is added" mirror_pair v --interval 1d
expect_sync a/v b/v "an empty volume"

site_mount a writer writeback_delay=3600
echo dirty >writer/v/file
suspend_pid "$(cluster_pid writer)"
like "$(claudefs mirror sync a/v 2>&1; echo "status $?")" "round is incomplete.*status 0" \
	"a round goes on without a silent client, and says so"
is "$(mirror_get a/v incomplete) $(wc -c <b/v/file)" "True 0" "it lacks that client's data, and is marked"
like "$(claudefs mirror status a/v)" "data as of: .*incomplete" "also in the text"
is "$(mirror_get b/v incomplete)" True "also on the replica"
kill -CONT "$(cluster_pid writer)"
try "the client returns" sync writer/v/file
try "the next round" claudefs mirror sync a/v
is "$(mirror_get a/v incomplete) $(cat b/v/file)" "False dirty" "is complete"
is "$(mirror_get b/v incomplete)" False "and the replica's mark is gone"

suspend_pid "$(cluster_pid agent-a)"
expect_status a/v agent False "a silent agent does not count"
kill -CONT "$(cluster_pid agent-a)"
echo more >>a/v/file
expect_recovery a/v b/v "it goes on when it returns"

echo last >writer/v/file
suspend_pid "$(cluster_pid writer)"
fails "a planned promotion is refused, and names the client" \
	'client [0-9]+ \(.*writer\) may have unstored writes' claudefs mirror promote b/v
is "$(mirror_get b/v role)" replica "it changes no role"
kill -CONT "$(cluster_pid writer)"
try "the client stores its data" sync writer/v/file
try "the promotion works once it has said so" wait_for 60 claudefs mirror promote b/v
is "$(mirror_get b/v incomplete) $(cat b/v/file)" "False last" "and has lost nothing"

mirror_pair w --interval 1h
try "another volume is mirrored" claudefs mirror sync a/w
site_mount a eager nowsync
python3 -Sc "import os, signal
os.mkdir('eager/w/d')
for i in range(40):
    os.close(os.open(f'eager/w/d/{i}', os.O_CREAT | os.O_WRONLY))
os.kill($(cluster_pid eager), signal.SIGSTOP)"
fails "pending nowsync operations refuse a promotion too" 'client [0-9]+ \(.*eager\)' claudefs mirror promote b/w
kill -CONT "$(cluster_pid eager)"
try "it works when that client is back" wait_for 60 claudefs mirror promote b/w
is "$(find b/w/d -type f | wc -l)" 40 "the refusal has taken nothing from it"
cluster_umount eager
cluster_umount writer
mirror_end
