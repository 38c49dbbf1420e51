#!/bin/bash
# The leader dies while a mount replaces one of its dirty files by rename. Its successor finishes the
# rename and refuses the replaced file's lease, which is no loss.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"

servers_begin
servers_three
cluster_mount a writeback_delay=3600
for round in 1 2 3; do
	leader=$(servers_leader)
	followers=("$(cluster_pid "server$((leader % 3 + 1))")" "$(cluster_pid "server$(((leader + 1) % 3 + 1))")")
	echo old >"a/state$round"
	echo new >"a/next$round"
	suspend_pid "${followers[@]}" # they find the rename in their sockets
	mv "a/next$round" "a/state$round" &
	mover=$!
	sleep 0.3 # a slow machine can only hide the fault
	cluster_kill9 "server$leader"
	kill -CONT "${followers[@]}"
	wait $mover
	is "$? $(cat "a/state$round")" "0 new" "the rename survives failover $round"
	server_start "$leader"
	wait_for 60 servers_up
done
try "syncfs reports no loss" claudefs sync a
fails "and nothing is to be recovered" "No such file" stat cache-a/recovered
cluster_umount a
servers_stop 1 2 3
cluster_end
done_testing
