#!/bin/bash
# A directory that falls out of the client's cache loses its delegation with its lease. Later
# operations in it must not count on that delegation.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "this needs claudefs mount"

returned() { [ "$(cluster_status 's["shard"]["dir_leases"]')" -lt 600 ]; }

LEASE_MS=3000 cluster_start
cluster_mount a nowsync,cache_entries=256
cd "$T_DIR/a" || exit
try "1000 directories are made" mkdir {1..1000}
try "most of their leases are returned" wait_for 60 returned
try "a file is created in each" touch {1..1000}/file
try "they become durable" sync .
cd "$T_DIR" || exit
cluster_umount a
cluster_mount b
is "$(find b -name file | wc -l)" 1000 "another mount finds them all"
cluster_end
done_testing
