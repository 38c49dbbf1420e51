#!/bin/bash
# A server that is added gets its share of what there is: not a byte of it changes, who reads it meanwhile notices nothing, and what moved is gone from where
# it was.
# lane: long
# timeout: 600
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"

held() { server_status "$1" 's["targets"][0]["live_bytes"] >> 20'; } # SERVER
SERVER_SIZE=512M
servers_begin
servers_three
cluster_mount a
for i in $(seq 30); do head -c 5M /dev/urandom >"$T_DIR/a/$i"; done
cluster_sync a
(cd "$T_DIR/a" && sha256sum -- *) >"$T_DIR/sums"
all=$(($(held 1) + $(held 2) + $(held 3)))
server_make 4 "join = 127.0.0.1:9511"
try "a server is added" wait_for 30 "$T_BIN/claudefs" member add 4@127.0.0.1:9514 127.0.0.1:9511
has_share() { [ "$(held 4)" -ge $((all / 8)) ]; }
bad=0
for ((i = 0; i < $(slow 120); i++)); do
	! has_share || break
	(cd "$T_DIR/a" && sha256sum --quiet -c "$T_DIR/sums" >&2) || bad=$((bad + 1))
	sleep 1
done
try "it gets half of an equal share at least" has_share || diag "$(held 4) of $all MiB"
is "$bad" 0 "who reads the files meanwhile notices nothing"
given_back() { [ $(($(held 1) + $(held 2) + $(held 3) + $(held 4))) -le $((all + 8)) ]; }
try "nothing is there twice in the end" wait_for 150 given_back
diag "MiB on each: $(held 1) $(held 2) $(held 3) $(held 4)"
cluster_mount b
is "$(cd "$T_DIR/b" && sha256sum -- *)" "$(cat "$T_DIR/sums")" "another mount reads the same"
cluster_umount a
cluster_umount b
servers_stop
for i in 1 2 3 4; do try "fsck finds nothing on server $i" server_fsck $i; done
cluster_end
done_testing
