#!/bin/bash
# Until a restore is accepted, a drive may have the only data of a newer backup. It can be drained,
# but not removed.
# lane: long
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/mistakes.sh"
. "$T_TOP/selftests/lib/recover.sh"

restore() { # IMAGE
	servers_stop 1
	try "the $1 backup is restored" cfs meta restore --config 1.conf --yes "$1"
	start_alone 1
	wait_for 60 is_held 1
}

servers_begin
CLUSTER_ADDR=127.0.0.1:9511
two_disks 1 ''
start_alone 1
write_files old
try "a backup is taken" cfs meta backup older "$CLUSTER_ADDR"
write_files new
try "so is another" cfs meta backup newer "$CLUSTER_ADDR"

restore older
truncate -s 256M spare.img
replace=(target replace --config 1.conf 101 "$T_DIR/spare.img")
declines "data of a newer backup" "a preview of a replacement says why not" "${replace[@]}" --dry-run
declines "data of a newer backup" "a removal is refused" target remove 101 "$CLUSTER_ADDR"
declines "data of a newer backup" "so is a replacement" "${replace[@]}"
try "--force would allow it" target remove --force --dry-run 101
try "a drain is allowed" target drain 101
is_drained() { target ls --json | jq -e '.[] | select(.id == 101) | .placement == "drained" and .groups == 0'; }
try "and ends" wait_for 60 is_drained

restore newer
try "no file of the newer backup is lost" wait_for 60 cfs meta lost --config 1.conf
try "the restore is accepted" cfs cluster accept --yes "$CLUSTER_ADDR"
try "the drive can be replaced now" cfs "${replace[@]}"
settled "the cluster settles"
nodes_verify "all files are intact"
servers_stop 1
done_testing
