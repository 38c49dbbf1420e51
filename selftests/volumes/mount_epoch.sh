#!/bin/bash
# On a mount of a snapshot, a warm epoch needs nothing from the client.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/snapshot_mount.sh"

cluster_real || skip_all "this needs a real server"
cluster_start 1G
cluster_mount a
mkdir -p tree/sub
for i in {1..20}; do head -c $((i * 9001)) /dev/urandom >"tree/sub/$i"; done
ln -s sub/1 tree/link
cp -a tree a/d
mkdir a/d/.snap/s
snapshot_mount s /d/.snap/s
need_declined_opens s

epoch() { timeout "$(slow 10)" sh -c 'diff -r tree s && ! test -e s/absent && flock s/link true'; }
like "$(claudefs status s)" "snapshot  the kernel opens files by itself" "status shows the mode"
like "$(requests_of s epoch)" "^FLUSH=1 (GETATTR=. )?LOOKUP=[0-9]+ OPEN=1 OPENDIR=1 READ=[0-9]+ READDIRPLUS=. READLINK=.\$" \
	"a cold epoch sends one of each kind of open"
is "$(warm_requests_of s epoch)" none "a warm one sends nothing"
try "and finishes while the client is stopped" runs_while_stopped s 0 epoch
fails "a file cannot be opened for writing" "Read-only file system" dd of=s/sub/1 count=0 conv=notrunc
cluster_end
done_testing
