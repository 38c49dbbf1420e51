#!/bin/bash
# An ordinary user's jobs, on four kinds of mount, outlast an outage during which a second event
# happens. No other client wants their files, so they must lose nothing.
# lane: long
# parallel: idle
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/netns.sh"
. "$T_TOP/selftests/persist/lib.sh"
cluster_real || skip_all "there is no client to cut off"
kernel_has fuse-resend || skip_all "the kernel cannot resend requests"
host=4
NETNS_SERVERS+=("$host")
netns_begin
LEASE_MS=4000 netns_three
declare -A options=([plain]=writeback_delay=3600 [nowsync]=nowsync [cto]=cache=cto [persist]=persist=on)
declare -A workers
for name in "${!options[@]}"; do
	MOUNT_NETNS=${netns_holders[host]} cluster_mount "$name" "${options[$name]}"
done
cluster_mount other

n_silent() { claudefs client ls "$CLUSTER_ADDR" | grep -c silent; }
all_silent() { (($(n_silent) == ${#options[@]})); }
one_resumed() { ! all_silent; }
cut_off() { netns_fault partition $host && wait_for 60 all_silent; }
replace_leader() { # kill|stop
	local leader
	leader=$(netns_pick leader) && netns_fault "$1" "$leader" && netns_recover "$1" "$leader"
}

takeover() { daemon_kill persist; }
second_outage() { netns_heal && wait_for 60 one_resumed && cut_off; }
failover() { replace_leader kill; }
planned_stop() { replace_leader stop; }

for event in takeover second_outage failover planned_stop; do
	for name in "${!options[@]}"; do
		mkdir -m 777 "other/$event-$name"
		python3 -B "$T_TOP/selftests/writeback/outage_pairs.py" {"$name",other}/"$event-$name" \
			>"$event-$name.out" 2>&1 &
		workers[$name]=$!
	done
	for name in "${!options[@]}"; do wait_for 60 test -s "$event-$name.out"; done
	try "$event: the clients fall silent" cut_off
	kill -USR1 "${workers[@]}"
	$event
	is $? 0 "$event: it happens meanwhile"
	try "$event: another mount goes on" touch "other/$event"
	netns_heal
	for name in "${!options[@]}"; do
		wait "${workers[$name]}"
		is "$? $(cat "$event-$name.out")" "0 ready" "$event: the job on $name loses nothing"
	done
done

for name in "${!options[@]}" other; do cluster_umount "$name"; done
servers_stop
try "fsck finds nothing wrong" server_fsck 1
cluster_end
done_testing
