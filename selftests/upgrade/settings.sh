#!/bin/bash
# Finalizing changes no effective setting. A value that equals the parent's is inherited from then
# on, and any other is the volume's own. A server that reports level 5 stands in for 0.5.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/volume_commands.sh"
. "$T_TOP/selftests/lib/spread.sh"

settings() { # KEY: of the homes, by name
	volumes a/home "' '.join(str(e['$1']) for e in sorted(v, key=lambda e: e['path'])[1:])"
}

servers_begin
SERVER_SIZE=1G T_BIN=$T_PROGS/../level_5 server_make 1 ""
CLUSTER_ADDR=$NODES_ADDR
wait_for 30 servers_led
cluster_mount a
try "a shard is added" wait_for 30 claudefs shard add "$NODES_ADDR"
spread_await_shards a 2
claudefs volume create --shard 0 a/home
claudefs volume auto a/home
for shard in 0 1; do claudefs volume create --shard $shard a/home/early$shard; done
claudefs trash on a/home --keep 1d 2>/dev/null
claudefs quota set a/home --default --bytes 1M 2>/dev/null
mkdir a/home/late{0,1,2,3}
is "$(settings trash_seconds)" "0 0 86400 86400 86400 86400" "level 5 copies a setting once"
is "$(volumes a/home '{e["shard"] for e in v if "late" in e["path"]}')" "{0, 1}" "to both shards"
before="$(settings trash_seconds) $(settings limit_bytes)"

claudefs volume create --shard 1 a/home/removed
make_tree a/home/removed
expected=$(describe a/home/removed)
rm -r a/home/removed
try "level 5 restores a home of another shard" claudefs trash restore a/home/removed
is "$(describe a/home/removed)" "$expected" "as it was"
rm -r a/home/removed

servers_stop 1
server_start 1
try "the cluster is finalized" wait_for 60 claudefs cluster finalize "$NODES_ADDR"
try "the same value is set again" claudefs trash on a/home --keep 1d
is "$(settings trash_seconds) $(settings limit_bytes)" "$before" "no setting has changed"
try "the retention changes" claudefs trash on a/home --keep 1h
is "$(settings trash_seconds)" "0 0 3600 3600 3600 3600" "for the homes that had the parent's"
try "the default quota changes" claudefs quota set a/home --default --bytes 2M
is "$(settings limit_bytes)" "0 0 2097152 2097152 2097152 2097152" "for the same homes"
try "a home that was removed at level 5 is restored" claudefs trash restore a/home/removed
is "$(describe a/home/removed)" "$expected" "as it was"

cluster_umount a
servers_stop 1
try "fsck finds nothing" server_fsck 1
cluster_end
done_testing
