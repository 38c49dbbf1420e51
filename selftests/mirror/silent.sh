#!/bin/bash
# A round that lacks a silent client's data is marked, and a silent agent loses its claim.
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
try "a round goes on without a silent client" claudefs mirror sync a/v
is "$(mirror_get a/v incomplete) $(wc -c <b/v/file)" "True 0" "it lacks that client's data, and is marked"
like "$(claudefs mirror status a/v)" "data as of: .*incomplete" "also in the text"
is "$(mirror_get b/v incomplete)" True "also on the replica"
kill -CONT "$(cluster_pid writer)"
try "the client returns" sync writer/v/file
try "the next round" claudefs mirror sync a/v
is "$(mirror_get a/v incomplete) $(cat b/v/file)" "False dirty" "is complete"
is "$(mirror_get b/v incomplete)" False "and the replica's mark is gone"
cluster_umount writer

suspend_pid "$(cluster_pid agent-a)"
expect_status a/v agent False "a silent agent does not count"
kill -CONT "$(cluster_pid agent-a)"
echo more >>a/v/file
expect_recovery a/v b/v "it goes on when it returns"
mirror_end
