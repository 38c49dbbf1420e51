#!/bin/bash
# The pages that a slow backup pins are returned afterwards, and never fill the state directory. The
# members shrink in turns. The age of the last good backup is that of the shard where it is highest.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/shards.sh"
. "$T_TOP/selftests/lib/recover.sh"
. "$T_TOP/selftests/lib/failures/hold.sh"

mib() { echo $(($(stat -c %s "$1") >> 20)); }
is_below() { (($(mib "state$1/shard0/data.mdb") < $2)); } # SERVER MIB
write_files() { # PREFIX: 20 MiB of xattrs
	python3 -c 'import os, sys
for i in range(340):
    with open(f"a/{sys.argv[1]}{i}", "w") as file:
        file.write(str(i))
        os.setxattr(file.name, "user.x", os.urandom(60000))' "$1"
}
rewrite_during_backup() { # FILE
	hold_start fwrite meta backup "$1" "$NODES_ADDR"
	try "a backup stalls" wait_for 30 hold_has 1
	try "files are rewritten meanwhile" eval 'write_files kept && write_files kept'
}
age() { health_value "$leader" 'h["backup_age_seconds"]'; }
age_is() { test "$(age)" "$@"; } # OPERATOR SECONDS

[ "$T_ISOLATED" ] || skip_all "no namespaces"
for i in 1 2 3; do mkdir state$i && mount -t tmpfs -o size=512M state state$i && cleanup umount -l "$T_DIR/state$i"; done
SERVER_SIZE=1G
nodes_three ""
hold_begin
cluster_mount a
leader=$(servers_leader)
try "the state gets over 16 MiB" write_files kept
limit=32

rewrite_during_backup failed
try "the leader's state has grown" test "$(mib "state$leader/shard0/data.mdb")" -gt 55
before=$(age)
fallocate -l $(($(df -B1 --output=avail "state$leader" | tail -n 1) - (24 << 20))) "state$leader/filler"
hold_finish "^1 .*filling its state directory" "it ends before the state directory is full"
rm "state$leader/filler"
try "a failed backup does not reset the age" age_is -ge $((before > 0 ? before : 1))
try "the leader's state shrinks" wait_for 60 is_below "$leader" $limit

rewrite_during_backup first
before=$(age)
hold_finish "^0 saved" "with free space, it succeeds"
try "that resets the age" wait_for 10 age_is -lt "$before"
try "the leader's state shrinks again" wait_for 60 is_below "$leader" $limit
try "the next backup" cfs meta backup second "$NODES_ADDR"
try "... has none of the free pages" test "$(mib second)" -lt $limit

try "more files are written" eval 'write_files gone-a && write_files gone-b && write_files gone-c'
try "... and removed" find a -name 'gone*' -delete
for i in 1 2 3; do try "member $i shrinks" wait_for 120 is_below $i $limit; done
is "$(stat -c %W state?/shard0/data.mdb | awk '{print int($1 / 2) % 3}' | sort | xargs)" \
	"0 1 2" "each has begun its copy in another turn of 2 s"
nodes_sums a >sums
cluster_umount a
servers_stop "$leader"
nodes_verify "another leader has the same files"
server_start "$leader"

try "the cluster is whole again" wait_for 60 servers_up
leader=$(servers_leader)
try "a shard is added" shard add --nodes 1,2,3
try "both are saved" cfs meta backup both "$NODES_ADDR"
try "the backup ages" wait_for 60 age_is -ge 10
mkdir part.shard1
fails "a backup saves only shard 0" "part.shard1" cfs meta backup part "$NODES_ADDR"
try "the other shard's age counts" age_is -ge 10
servers_stop
done_testing
