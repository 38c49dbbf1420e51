#!/bin/bash
# In a cluster, too, a file that was written over in small pieces gives its room back, on all servers; every object that is made for that has
# its two copies: whichever server is killed, the file is read from the other two.
# lane: long
# timeout: 600
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"

held() { # MiB, on all servers
	local i sum=0
	for i in "${SERVERS[@]}"; do sum=$((sum + $(server_status "$i" 's["targets"][0]["live_bytes"] >> 20'))); done
	echo $sum
}
moved() {
	local i sum=0
	for i in "${SERVERS[@]}"; do sum=$((sum + $(server_status "$i" 's["compact"]["objects"]'))); done
	echo $sum
}
at_most() { [ "$(held)" -le "$1" ]; }

servers_begin
servers_three
cluster_mount a
try "a file of 16 MiB is written over four times in pieces" "$T_PROGS/rewrite" "$T_DIR/a/f" "$T_DIR/copy" 16 64 1
before=$(held)
diag "it holds $before MiB"
try "both copies hold more than three times its size" test "$before" -gt 100
try "they give back what is more than twice its size" wait_for 150 at_most 64
diag "it holds $(held) MiB; $(moved) objects were made"
try "its bytes are the same" cmp "$T_DIR/a/f" "$T_DIR/copy"
for victim in 1 2 3; do
	cluster_kill9 "server$victim" 137
	cluster_mount b
	try "... also without server $victim" timeout "$(slow 60)" cmp "$T_DIR/b/f" "$T_DIR/copy"
	cluster_umount b
	server_start "$victim"
	try "... which comes back" wait_for 60 servers_up
done
is "$(server_status 1 's["refilled_objects"]') $(server_status 2 's["refilled_objects"]') $(server_status 3 's["refilled_objects"]')" "0 0 0" \
	"no copy was missing"
cluster_umount a
servers_stop
for i in 1 2 3; do try "fsck finds nothing on server $i" server_fsck $i; done
cluster_end
done_testing
