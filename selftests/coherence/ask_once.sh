#!/bin/bash
# Read-only commands that a user repeats on an unchanged tree send no request, and the caches that
# allow this show every change.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/volume_commands.sh"
. "$T_TOP/selftests/lib/shard_client.sh"
. "$T_TOP/selftests/lib/ask_once.sh"

commands_begin
add_shards 1
cp "$T_TOP/selftests/coherence/ask_once.py" .
mkdir -m 2775 a/project
chgrp 1001 a/project
setfacl -m u:1002:rx -d -m g:1001:rwx a/project
volume_on 1 a/project/volume
for top in a/project a/project/volume; do
	mkdir -p $top/pkg/{sub,empty}
	echo "import pkg.sub.two" >$top/pkg/one.py
	echo "two = 2" >$top/pkg/sub/two.py
	ln $top/pkg/one.py $top/pkg/sub/link.py
	ln -s sub/two.py $top/pkg/symlink
	ln -s nowhere $top/pkg/dangling
	setfattr -n user.note -v text $top/pkg/{one.py,sub}
	truncate -s 1M $top/pkg/sparse
done
printf 'pkg/one.py: pkg/sub/link.py\n\tfalse\n' >a/project/Makefile
git -C a/project init -q --template=
git -C a/project add .
mkdir a/project/.snap/first
cluster_umount a # so that it holds no exclusive lease
cluster_mount a nowsync

cat >commands <<'END'
set -e
cd b/project
ls -lR
ls .snap
du -a
find . -printf '%p %s %l %B@\n'
GIT_OPTIONAL_LOCKS=0 git status -s
rsync -naiHAX pkg volume/
make -q
python3 -S -B -c 'import pkg.one'
python3 -S -B ../../ask_once.py describe pkg
python3 -S -B ../../ask_once.py describe volume
END
printf '[safe]\ndirectory = *\n' >.gitconfig
run_commands() { HOME=$T_DIR XDG_CONFIG_HOME=$T_DIR as 1001 sh commands; }
like "$(asked b run_commands)" "^[1-9].* readdir=" "the first run asks the servers"
mv asked.out first.out
is "$(asked b run_commands)" 0 "the second run sends no request"
try "... and prints the same" cmp first.out asked.out

# First, while a has no lease to return: it caches nothing during that.
mkdir -p b/busy/sub b/storm
mkfifo b/busy/{,sub/}file
stat a/busy/{,sub/}file >/dev/null
asks_at_most 70 "1,200 walks through a directory cost a request for each of its 60 changes" \
	a probe walk b/busy a/busy 60

mkdir a/{one,two}
try "the changes of a mount with nowsync are seen" probe changes a/one b/one
try "and those of a plain mount" probe changes b/two a/two
try "changes in a recall storm are seen" probe storm b/storm a/storm

cluster_mount c
mkdir -m 777 b/shared
probe rivals b/shared c/shared 30
asks_at_most 1400 "300 creates beside another mount's cost no requests for the ACL" \
	b probe rivals b/shared c/shared 300
try "such a mount sees the directory's times and permissions" probe rivals_see_changes b/shared c/shared

cluster_mount writer
mkdir writer/output
for i in {1..200}; do echo result >"writer/output/$i"; done
claudefs sync writer
sleep 1 # the files must be idle for so long
stat c/output/{1..4} >/dev/null
has_returned() { requests writer | grep -q lease_return; }
wait_for 30 has_returned
asks_at_most 40 "a scan of files that another mount has just written is batched" c ls -l c/output

cluster_umount writer
cluster_umount c

list_deleted() (cd b/project/.snap/first/pkg && ls && rmdir "$T_DIR/a/project/.snap/first" && ls)
is_stale() { [[ $(list_deleted 2>&1) = *one.py*"Stale file handle" ]]; }
try "a deleted snapshot cannot be listed again" is_stale
commands_end
