#!/bin/bash
# small_writes.sh: the CPU time of small writes, through the package and with open() on a mount. That
# of the package includes its write-back, but that of the mount's daemon is not counted.
. "$T_TOP/tools/bench/python.d/lib.sh"

cluster_start 4G
cluster_mount m
user_dir m
for ((round = 0; round < ROUNDS; round++)); do
	workload small_writes "$URL/package" >>package.times
	workload small_writes "$T_DIR/m/mount" >>mount.times
done
package=$(median package.times) mount=$(median mount.times)
row "CPU time of a 50-byte write, to a mount: $package to $mount ns" "$package" "$mount" '<=' 2
finish
