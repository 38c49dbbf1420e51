#!/bin/bash
# A mount that declines opens stays stale when a later snapshot gets the node IDs of its own.
# lane: long
# parallel: yes
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/snapshot_mount.sh"

cluster_real || skip_all "this needs a real server"
cluster_start 1G
cluster_mount a
for version in old new; do head -c 2M /dev/urandom >$version; done
fill() { for name in cached unread begun unknown; do dd if="$1" of=a/d/$name conv=notrunc status=none; done; }
mkdir -p a/d/unlisted
fill old
ln -s cached a/d/link
mkdir a/d/.snap/s
number=$(stat -c %i a/d/.snap/s)
snapshot_mount s /d/.snap/s
need_declined_opens s
try "the first snapshot is read" cmp old s/cached
stat -c %i s/{unread,unlisted,link} >/dev/null
head -c 1 s/begun >/dev/null

all_stale() { # WHEN
	local stale="Stale file handle"
	fails "$1: a read" "$stale" cat s/unread
	fails "$1: the rest of a file" "$stale" tail -c 1 s/begun
	fails "$1: a direct read" "$stale" dd if=s/cached iflag=direct bs=4k count=1 of=/dev/null
	fails "$1: a listing" "$stale" ls s/unlisted
	fails "$1: a lookup" "$stale" stat s/unknown
	fails "$1: an absent name" "$stale" stat s/absent
	fails "$1: attributes" "$stale" stat --cached=never s/unread
	fails "$1: a link" "$stale" readlink -v s/link
	fails "$1: extended attributes" "$stale" python3 -c 'import os; os.listxattr("s/unread")'
	like "$(cmp old s/cached 2>&1 && echo same)" "^same|$stale" "$1: what was cached has its bytes, or is stale"
}
is_stale() { ! stat --cached=never s; }

rmdir a/d/.snap/s
fill new
try "the client learns of the deletion" wait_for 30 is_stale
all_stale deleted
like "$(claudefs status s)" "snapshot  deleted" "status says so"
try "the numbers come round again" python3 - "$number" <<-'END'
	import os, sys
	for _ in range(20000):
	    os.mkdir("a/d/.snap/s")
	    if os.stat("a/d/.snap/s").st_ino == int(sys.argv[1]):
	        sys.exit(0)
	    os.rmdir("a/d/.snap/s")
	sys.exit(1)
END
all_stale reused
cluster_end
done_testing
