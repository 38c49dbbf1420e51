#!/bin/bash
# One mount shows one namespace over three shards, and has sessions only on those that it uses.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/shard_client.sh"

py() { python3 -c "import os; $1" 2>&1 | tail -n 1; }

LEASE_MS=$(slow 4000)
cluster_start
add_shards 2
cluster_mount a
mkdir a/top
volume_on 1 a/top/one
volume_on 2 a/top/one/two
volume_on 0 a/top/one/two/zero
dirs=(top top/one top/one/two top/one/two/zero)
head -c 9M /dev/urandom >data
for dir in "${dirs[@]}"; do
	cp data "a/$dir/large"
	for i in {1..20}; do echo "$dir $i" >"a/$dir/small$i"; done
done
try "one sync writes back the files of all shards" claudefs sync ./a

cluster_mount b
is "$(py 'print(*(e.inode() for e in os.scandir("b/top") if e.is_dir()))')" "$(stat -c %i a/top/one)" \
	"a listing gives the inode number of the volume's root"
is "$(mount_value b '*s')" 0 "... and opens no further session"
is "$(shard_of b/top/one/large) $(mount_value b '*s')" "1 0 1" "entering a volume opens one"
for dir in "${dirs[@]}"; do
	try "$dir: another mount reads the data" cmp data "b/$dir/large"
	is "$(cat "b/$dir/small20")" "$dir 20" "$dir: and a small file"
done
try "direct reads work" cmp data <(dd if=b/top/one/two/large iflag=direct bs=1M status=none)
like "$(claudefs status ./b)" "shard 2 +live, served by" "status lists the sessions"
before=$(mount_value b 'm["requests"]["lookup"]')
chmod 750 a/top/one
sleep "$(slow 4)" # the kernel's entry expires
is "$(stat -c %a b/top/one)" 750 "the attributes of a root are coherent"
is "$(mount_value b 'm["requests"]["lookup"]')" "$before" "... without a request to its parent's shard"

like "$(py 'os.rename("a/top/large", "a/top/one/x")')" "cross-device" "rename across shards fails"
like "$(py 'os.link("a/top/one/large", "a/top/x")')" "cross-device" "so does link"
like "$(py 'os.rename("a/top/one/two", "a/x")')" "cross-device" "and so does moving a junction to another volume"
is "$(py 'print(os.copy_file_range(os.open("a/top/large", 0), os.open("a/top/one/copy", 0o101), 9 << 20))')" \
	$((9 << 20)) "copy_file_range copies across shards"
try "so does mv" mv a/top/one/copy a/top/one/two/
try "... with the right content" cmp data b/top/one/two/copy
is "$(stat -f -c %b a/top/one/two)" "$(stat -f -c %b a)" "statfs gives the same size everywhere"
mkdir a/top/one/.snap/s
echo changed >a/top/one/small1
is "$(cat b/top/one/.snap/s/small1)" "top/one 1" "a snapshot on a shard is readable"
rmdir a/top/one/.snap/s

cluster_mount n nowsync
mkdir -p n/above/homes
try "automatic volumes are enabled" claudefs volume auto n/above/homes
try "nowsync: mkdir makes volumes" mkdir n/above/homes/{1..6}
for i in {1..20}; do touch n/above/homes/{1..6}/"f$i"; done
try "nowsync: a directory above junctions moves into a new tree, which is renamed" \
	sh -c 'mkdir -p n/new/sub && mv n/above n/new/sub && mv n/new n/newer && mv n/newer/sub/above n'
like "$(for dir in n/above/homes/*; do shard_of "$dir"; done | sort -u | xargs)" "1 2" "they are spread"
is "$(find b/above -type f | wc -l)" 120 "nowsync: another mount sees all files"
try "nowsync: the volumes are removed" rm -r n/above
is "$(mount_value n 'm["nowsync"]["operations"] > 0, m["nowsync"]["lost"]')" "True 0" "nowsync: no operation is lost"
cluster_umount n

like "$(rmdir a/top/one/two 2>&1)" "not empty" "a volume with files is not removed"
try "rm -r removes nested volumes" rm -r a/top/one/two
fails "... also for the other mount" "No such file" stat b/top/one/two
try "the shard is drained" claudefs shard drain 2 "$CLUSTER_ADDR"
try "... and removed" wait_for 60 claudefs shard remove 2 "$CLUSTER_ADDR"
for name in a b; do
	try "$name: its session ends, and does not count as lost" wait_for 60 mount_shows $name '*s, m["sessions_lost"]' "0 1 0"
done
add_shards 1
volume_on 2 a/again
cp data a/again/large
try "the shard's number can be used again" cmp data b/again/large
cluster_end
done_testing
