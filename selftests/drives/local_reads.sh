#!/bin/bash
# A mount reads the drives of its own machine directly. When one hangs, later reads use other replicas.
# lane: long
# timeout: 300
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/failures/gray.sh"
. "$T_TOP/selftests/lib/servers.sh" # again, for servers on loopback
. "$T_TOP/selftests/lib/direct.sh"

read_all() { direct_verify a/f --readonly --io_size=8M --randrepeat=0; }

cleanup slow_disk_unplug
servers_begin
server_format() { slow_disk_format "$1"; }
servers_three
cleanup gray_disk 1 0
cluster_read_opts() { :; }
cluster_mount a
try "a file is written" direct_fill a/f 128M
try "... and read" read_all
try "... from the drives" direct_exceeds a reads_local 0

# After the pause the mount has forgotten where the objects are, so it hangs on their headers.
for pause in 0 8; do
	sleep $pause
	gray_disk 1 $GRAY_HANG
	read_all >first.log 2>&1 &
	first=$!
	try "the drive is taken out of service" wait_for 30 gray_says "target 1 of .* out of service"
	read_all >second.log 2>&1 &
	second=$!
	try "a later reader ends while it hangs" wait_for 60 tap_gone $second
	gray_disk 1 0
	wait $first && wait $second
	is $? 0 "both readers get the right data"
	try "the cluster recovers" wait_for 90 gray_health
done
cluster_umount a
servers_stop
cluster_end
done_testing
