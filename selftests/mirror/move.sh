#!/bin/bash
# volume move: in every direction, under a writer, interrupted, cancelled, and with mistakes.
# lane: long
# timeout: 900
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/mirror.sh"

commands_begin
cp "$T_BIN/claudefs-mirror" bin/
for id in 1 2; do try "shard $id is added" claudefs shard add "$CLUSTER_ADDR"; done
move() { claudefs volume move --yes --json "$@"; }
volumes() { claudefs volume ls --json b/top | json '" ".join("%s:%d" % (v["path"], v["shard"]) for v in j["volumes"])'; }
quotas() { claudefs quota ls --json b/top | json 'sorted((q["path"], q["limit_bytes"]) for q in j["quotas"])'; }
copying() { [ "$(claudefs mirror ls --json b | json 'len(j["mirrors"])')" = 2 ]; }

mkdir a/top
claudefs volume create --shard 0 a/top/v
make_tree a/top/v
cp -a a/top/v expected
chattr +i a/top/v/small
claudefs quota set --bytes 1G a/top/v/sub
claudefs quota set --user 1000 --bytes 2G a/top/v
claudefs trash on a/top/v
limits=$(quotas)

refused "give the destination" "no shard" move a/top/v
refused "no such shard" "an unknown shard" move a/top/v --shard 9
refused "not a volume" "a plain directory" move a/top/v/sub --shard 1
refused "not on a ClaudeFS mount" "the root" move a --shard 1
like "$(claudefs volume move a/top/v --shard 1 2>&1 </dev/null)" "become stale: open files.*--yes" "it says what becomes stale, and asks"
is "$(volumes)" b/top/v:0 "none of that changes anything"

if kernel_allows passthrough; then
	cluster_mount cto cache=cto
	mkdir a/job
	claudefs volume create --shard 0 a/job/v
	exec 7>cto/job/v/open
	echo accepted >&7
	refused "open for writing" "a passthrough writer" move a/job/v --shard 1
	is "$(ls -A a/job)" v "... is refused before anything is copied"
	echo later >&7
	exec 8<cto/job/v/open 7>&-
	try "once it has closed the file, the volume moves under a reader" move a/job/v --shard 1
	is "$(xargs <b/job/v/open)" "accepted later" "... with all writes"
	exec 8<&-

	# The agent is the writer: it starts after the first check, so only the freeze can find it.
	ln -s "$T_BIN/claudefs-mirror" real-agent
	mv bin/claudefs-mirror saved-agent
	printf '#!/bin/bash\nexec 7>cto/job/v/late\necho accepted >&7\nexec ./real-agent "$@"\n' >bin/claudefs-mirror
	chmod +x bin/claudefs-mirror
	fails "a later writer stops the move too" "open for writing" move a/job/v --shard 0
	mv saved-agent bin/claudefs-mirror
	try "which can be repeated" move a/job/v --shard 0
	is "$(cat b/job/v/late)" accepted "... and has lost nothing"
	cluster_umount cto
else
	skip "the kernel does not allow passthrough" "a passthrough writer"
fi

for id in 1 2 0; do
	exec 7<>b/top/v/sub/big 8<b/top/v 9<a/top/v/sub
	try "it moves to shard $id" move a/top/v --shard $id
	is "$(volumes) $(ls -A a/top)" "b/top/v:$id v" "... and leaves nothing"
	for mount in a b; do mirror_same expected $mount/top/v "... with the same files on $mount"; done
	is "$(quotas)" "$limits" "... and quotas"
	like "$(dd if=/dev/zero bs=1 count=1 conv=fsync 2>&1 >&7)" "Stale|No such file|Input/output" "an open file cannot be written"
	for fd in 8 9; do refused "Stale" "a former directory does not look empty" ls /dev/fd/$fd/; done
	exec 7>&- 8<&- 9<&-
done
like "$(lsattr b/top/v/small)" '^-*i' "the flag has moved"

rm a/top/v/fifo
refused "snapshots and trash" "the trash is still on, and is not given up" move a/top/v --shard 1
mkdir a/top/v/sub/.snap/old
claudefs snapshot schedule --every 1w --keep 3 a/top/v/sub
(
	for ((i = 0; ; i++)); do
		[ ! -e stop ] || break
		echo $i >>b/top/v/log || break
		echo $i >>acknowledged
	done
) 2>/dev/null &
writer=$!
wait_for 30 test -s acknowledged
try "it moves under a writer" move --force a/top/v --shard 1
touch stop
wait $writer
try "every acknowledged write is there" cmp acknowledged a/top/v/log
try "the schedule goes on" wait_for 60 compgen -G 'b/top/v/sub/.snap/*'

head -c 200M /dev/urandom | tee large >a/top/v/large
for id in 1 2; do
	claudefs volume move --yes --force a/top/v --shard 2 >/dev/null 2>&1 &
	until copying || ! kill -0 $!; do :; done
	kill -KILL $!
	wait $! 2>/dev/null
	refused "move to shard 2 is unfinished" "another move must wait" move a/top/v --shard 0
	try "a killed move ends on shard $id" move --force a/top/v --shard $id
	is "$(volumes) $(ls -A a/top)" "b/top/v:$id v" "... and leaves nothing"
	try "... but the data" cmp large b/top/v/large
done
try "the empty shard can be removed" claudefs shard remove 1 "$CLUSTER_ADDR"
commands_end
