#!/bin/bash
# An SQLite database in WAL mode is used by one mount at a time, and loses no commit.
# lane: gate
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_real || skip_all "there is only one machine"
command -v sqlite3 >/dev/null || skip_all "no sqlite3"
LEASE_MS=3000 cluster_start
cluster_mount a cache_entries=256
cluster_mount b
PYTHONPATH=$T_TOP/selftests/lib tap_from python3 -B "$T_TOP/selftests/programs/sqlite_wal.py"
like "$(cat "$T_DIR/client-b.log")" "db-shm: a lock is refused.*WAL mode" "the log says why"

mkfifo statements
sqlite3 a/crash <statements >replies &
holder=$!
exec 3>statements
echo "pragma journal_mode = wal; create table t(x); insert into t values (1); select 'committed';" >&3
try "a database has a commit that is only in its log" wait_for 60 grep -q committed replies
cluster_kill9 a
kill -KILL $holder
wait $holder 2>/dev/null
add_row() { sqlite3 b/crash 'insert into t values (2)'; }
try "another mount takes over after a crash" wait_for 60 add_row
is "$(sqlite3 b/crash 'select sum(x) from t')" 3 "and has recovered that commit"
cluster_end
done_testing
