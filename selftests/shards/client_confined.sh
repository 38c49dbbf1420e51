#!/bin/bash
# Over TLS, a confined client works in its volumes on two shards, and stays out of another tenant's.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/shard_client.sh"

T_TLS=1
cluster_start
add_shards 2
claudefs cert issue --confine /tenants/red tls client red tls/red
cluster_mount all
mkdir all/tenants
volume_on 1 all/tenants/red
volume_on 2 all/tenants/red/inner
volume_on 1 all/tenants/blue
head -c 5M /dev/urandom >data
for dir in red red/inner blue; do cp data all/tenants/$dir/given; done

CLUSTER_ADDR=$CLUSTER_ADDR:/tenants/red cluster_mount red "tls=$T_DIR/tls/red,nolocal_reads"
for dir in red red/inner; do
	try "$dir: it reads and writes" dd if=$dir/given of=$dir/own bs=1M conv=fsync
	try "$dir: ... the right data" cmp data all/tenants/$dir/own
done
mkdir blue
like "$(bounded claudefs mount -f -o "tls=$T_DIR/tls/red,cachedir=$T_DIR/cache" "$CLUSTER_ADDR:/tenants/red/../blue" blue 2>&1)" \
	"Permission denied" "it cannot reach the other tenant's volume"

# The shard of a removed volume cannot tell whose that was, except by its place.
mkdir all/tenants/red/{jobs,other}
for dir in jobs other; do claudefs volume auto all/tenants/red/$dir; done
claudefs trash on all/tenants/red
volume_on 2 all/tenants/red/jobs/one
echo result >red/jobs/one/file
rm -r red/jobs/one
try "it restores a volume to another directory" claudefs trash restore red/jobs/one --to red/other/two
rm -r red/other/two
try "and in place" claudefs trash restore red/other/two
mv red/other/two red/jobs/one
rm -r red/jobs/one
try "an unconfined client can" claudefs trash restore all/tenants/red/jobs/one --to all/tenants/red/other/one
is "$(<red/other/one/file)" result "... with the files"

# The client is confined to the path, so a volume that leaves it is out of reach, also for a process inside.
mkdir red/job
volume_on 2 all/tenants/red/job/out
try "it renames a directory above another shard's volume" mv red/job red/done
try "... and goes on working below" cp data red/done/out/file
rename_often() { for _ in {1..20}; do mv "$1/a" "$1/b" && mv "$1/b" "$1/a" || return; done; }
mv red/done red/a
(until [ -e stop ]; do ls -lR red >/dev/null 2>&1; done) &
lister=$!
try "another mount renames it while the confined one lists" rename_often all/tenants/red
touch stop
wait $lister
try "... and its data is unchanged" cmp data red/a/out/file
exec {inside}<red/inner
mv all/tenants/red all/tenants/former
echo secret >all/tenants/former/inner/secret
fails "it cannot read a new file after its directory has been renamed" "Permission denied" cat "/proc/self/fd/$inside/secret"
mv all/tenants/former all/tenants/red
is "$(cat red/inner/secret)" secret "it can once the directory is back"
exec {inside}<&-
is "$(mount_value red 'm["sessions_lost"]')" 0 "it has lost no session"
cluster_end
done_testing
