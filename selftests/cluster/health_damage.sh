#!/bin/bash
# Health shows the progress of a recovery, notices a hung server, tells unreachable objects from
# lost ones, and names the damaged file in escaped form.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"

health_cluster
cluster_mount a
health_write_files 600
mkdir a/dir
python3 -c 'for i in range(2500): open(f"a/dir/{i}", "w").close()' # several steps of a path lookup
name=$'a/dir/bad\n\e\xff\\name'
{ echo "the marker"; head -c 300000 /dev/urandom; } >"$name"
cluster_sync a
cluster_umount a

leader=$(servers_leader)
follower=$((leader % 3 + 1))
suspend_pid "$(cluster_pid "server$follower")"
health_expect degraded 1 "$leader"
like "$(health "$leader")" "! server 127.0.0.1:951$follower is down" "a hung server is down"
is "$(health_value "$leader" 'h["objects"]["checked"]')" 601 "the scan counts each object once"
kill -CONT "$(cluster_pid "server$follower")"
health_expect healthy 0 1 2 3

servers_stop "$follower"
health_expect degraded 1 "$leader"
sed -i 's/^\[server\]/&\nbackground_rate = 4M/' "$follower.conf" # so that a report falls into the backfill
health_replace_disk "$follower"
record() { health "$leader" >>recovery.log; }
try "the cluster recovers from a disk replacement" wait_for 120 record
try "the report showed the progress" grep -E '^recovery +[0-9]+ of [0-9]+ replicas' recovery.log

servers_stop
holders=()
for i in 1 2 3; do ! cluster_flip "$i.img" "the marker" 2>/dev/null || holders+=("$i"); done
is "${#holders[@]}" 2 "both replicas of one object are corrupted"
other=$((6 - holders[0] - holders[1]))
path='/dir/bad\x0a\x1b\xff\x5cname'
for i in "$other" "${holders[0]}"; do server_start "$i"; done
health_expect degraded 1 "$other"
CLUSTER_ADDR=127.0.0.1:951$other cluster_mount a
cat "$name" >/dev/null 2>&1 &
reader=$!
health_expect unavailable 2 "$other" "${holders[0]}"
is "$(health "$other" | grep '^! unreachable:')" "! unreachable: $path" \
	"with one replica corrupt and one down, the file is unreachable"
server_start "${holders[1]}"
wait "$reader"
read_finds_loss() { [[ $(cat "$name" 2>&1 >/dev/null) = *"Input/output error" ]] && health_is "$other" data_lost 2; }
try "a read finds the second replica corrupt" wait_for 60 read_finds_loss
health_expect data_lost 2 1 2 3
damage_of() { health_value "$1" 'h["objects"]["lost"], h["replicas"]["corrupt"], h["files"][0]["path"]'; }
names_loss() { [ "$(damage_of "$1")" = "1 2 $path" ]; }
for i in 1 2 3; do
	# A failed repair proves the loss, one scan before the second replica is listed as corrupt.
	try "server $i names the lost file" wait_for 60 names_loss "$i" || diag "$(damage_of "$i")"
done
rm "$name"
health_expect healthy 0 1 2 3
cluster_umount a
servers_stop
cluster_end
done_testing
