#!/bin/bash
# Snapshots and quotas when the kernel answers lookups, or writes files, without asking the client.
# lane: long
# parallel: yes
# tiers: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_real || skip_all "this needs a real server"
cluster_start 1G
cluster_mount a writeback_delay=3600
cluster_mount b
head -c 8M /dev/urandom >payload
piece() { dd if=payload bs=1M skip="$1" count=1 status=none; } # NUMBER

mkdir a/d
exec 3>a/d/file
piece 0 >&3
ls a/d b/d >/dev/null
fails "a snapshot is absent at first" "No such file" stat a/d/.snap/s
mkdir b/d/.snap/s
piece 1 >&3
try "then it is found, with the open file's data" cmp <(piece 0) a/d/.snap/s/file

claudefs quota set b/d --bytes 5M
accepted=2
while [ $accepted -lt 8 ] && piece $accepted >&3 2>error; do accepted=$((accepted + 1)); done
exec 3>&-
like "$accepted $(cat error)" "^[45] .*quota exceeded" "a new quota stops that file"
try "and what was accepted is stored" cmp <(head -c ${accepted}M payload) b/d/file

rmdir b/d/.snap/s
fails "a deleted snapshot is gone" "No such file" stat a/d/.snap/s/file

claudefs quota set b/d --bytes none
exec 3>a/d/scheduled
echo dirty >&3
claudefs snapshot schedule b/d --every 1d --keep 1
has_snapshot() { compgen -G 'b/d/.snap/*'; }
try "a schedule takes a snapshot" wait_for 30 has_snapshot
is "$(cat b/d/.snap/*/scheduled)" dirty "which has dirty data too"
exec 3>&-
cluster_end
done_testing
