#!/bin/bash
# neighbours.sh: a quiet client's latency beside one that floods the server with reads and creates,
# and one that has left the network in the middle of its reads. Those two stand for other machines,
# so they run at the lowest priority.
. "$T_TOP/tools/bench/fleet.d/lib.sh"

PHASE_SECONDS=10
unshare -n sleep infinity &
far=$!
cleanup stop_pid $far
is_unshared() { [ "$(readlink /proc/$far/ns/net)" != "$(readlink /proc/self/ns/net)" ]; }
wait_for 10 is_unshared
ip link add near type veth peer name far netns $far && ip address add 10.79.0.1/24 dev near &&
	ip link set near up && nsenter -n -t $far sh -c 'ip address add 10.79.0.2/24 dev far && ip link set far up' || exit 1
CLUSTER_ADDR=10.79.0.1:9510
cluster_start
cluster_mount quiet nolocal_reads && favour quiet
cluster_mount flood nolocal_reads
for dir in own flood dead; do
	user_dir quiet/$dir &&
		dd if=/dev/urandom of=quiet/$dir/data bs=1M count=128 conv=fsync status=none || exit 1
done
cluster_umount quiet
cluster_mount quiet nolocal_reads && favour quiet
measure() (
	renice -n -15 -p $BASHPID >/dev/null
	user_python tools/bench/fleet.d/quiet.py "$T_DIR/quiet/own" $PHASE_SECONDS
)
read -r read_alone create_alone < <(measure)

mkdir dead
nice -n 19 nsenter -n -t $far claudefs mount -f -o "nolocal_reads,cachedir=$T_DIR/cache-dead" $CLUSTER_ADDR dead 2>client-dead.log &
echo $! >dead.pid
cluster_mounts+=(dead)
wait_for 30 grep -q ' is mounted at ' client-dead.log || exit 1
read_job() { # MOUNT OPTION...
	exec nice -n 19 "${as_user[@]}" fio --name=read --filename="$T_DIR/$1/$1/data" \
		--direct=1 --rw=randread --time_based \
		--runtime=$((2 * PHASE_SECONDS)) --thread "${@:2}"
}
read_job dead --bs=1M --numjobs=32 >/dev/null 2>&1 &
sleep 2
nsenter -n -t $far ip address flush dev far

for task in "/proc/$(cluster_pid flood)"/task/*; do renice -n 19 -p "${task##*/}" >/dev/null; done
read_job flood --bs=64K --ioengine=libaio --iodepth=128 >/dev/null &
reader=$!
while [ ! -e stop ]; do
	nice -n 19 "${as_user[@]}" mdbench -d "$T_DIR/flood/flood/md" -t 64 -n 100 \
		-p mkdir,create,unlink,rmdir >/dev/null || exit 1
done &
creator=$!
sleep 1
read -r read_beside create_beside < <(measure)
touch stop
wait $reader && wait $creator || exit 1
row "p99 of a quiet client's reads: $read_beside to $read_alone us alone" "$read_beside" "$read_alone" '<=' 5
row "p99 of its creates: $create_beside to $create_alone us alone" "$create_beside" "$create_alone" '<=' 5
cluster_kill9 dead
finish
