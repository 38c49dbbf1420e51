# programs.sh: a part of ../pnfs.sh. git, sqlite and fio, with the native mount on the same files.
# shellcheck shell=bash

printf '[user]\nname = t\nemail = t@example.org\n[safe]\ndirectory = *\n[init]\ndefaultBranch = main\n' >.gitconfig
commit_line() { echo "$2" >>"$1/library.md" && git -C "$1" commit -qam "$2"; } # REPOSITORY TEXT
mkdir p/repo && cp "$T_TOP"/docs/{reference/{library,writeback},internals/{client-data,testing}}.md p/repo
try "git: a first commit over NFS" sh -c 'cd p/repo && git init -q && git add . && git commit -qm first'
try "git: one on the native mount" commit_line a/repo native
try "git: another over NFS" commit_line p/repo nfs
try "git: gc over NFS" git -C p/repo gc -q --prune=now
try "git: fsck on the native mount" git -C a/repo fsck --full --strict
try "git: a clone through the other gateway" git clone -q --no-local "$T_DIR/n/repo" n/clone
is "$(git -C a/clone log --format=%s | xargs)$(git -C p/clone status --porcelain)" "nfs native first" \
	"git: the clone is complete and clean"

sql() { sqlite3 -bail -cmd '.timeout 600000' "$@"; }
sql p/db 'CREATE TABLE t(v); CREATE TABLE c(n); INSERT INTO c VALUES (0)' && chmod 666 p/db
mkdir -m 777 a/sql && mv a/db a/sql
writers=()
for m in a p n; do
	for _ in {1..10}; do
		echo 'BEGIN IMMEDIATE; INSERT INTO t VALUES (randomblob(2000)); UPDATE c SET n = n + 1; COMMIT;'
	done | sql $m/sql/db &
	writers+=($!)
done
for pid in "${writers[@]}"; do
	wait "$pid"
	is $? 0 "sqlite: a writer ends well"
done
for m in a p n; do
	is "$(sql $m/sql/db 'SELECT count(*), (SELECT n FROM c) FROM t; PRAGMA integrity_check' | xargs)" "30|30 ok" \
		"sqlite: $m has the transactions of all three mounts"
done

for m in p n; do
	try "fio: $m, buffered" verify_job buffered-$m $m --rw=randwrite --bs=4k --size=4m
	try "fio: $m, direct" verify_job direct-$m $m --rw=randwrite --bsrange=512-64k --size=2m --direct=1
	try "fio: $m, mapped" verify_job mapped-$m $m --rw=randwrite --bs=4k --size=2m --ioengine=mmap
	try "fio: $m, verified by the native mount" verify_job buffered-$m a --rw=randwrite --bs=4k --size=4m --verify_only
done
shared_job=(--filename=shared --rw=randwrite --bs=16k --size=2m --direct=1)
truncate -s 4M a/shared
verify_job low a "${shared_job[@]}" &
pid=$!
try "fio: NFS writes one half of a file" verify_job high p "${shared_job[@]}" --offset=2m
wait $pid
is $? 0 "fio: while the native mount writes the other"
try "fio: both then read the same" cmp a/shared p/shared
