#!/bin/bash
# drives.sh: the start of a full drive, and the CPU time of writing to a large one. The store is the
# real one, and the drives are simulated: they keep no object data. It needs about 4 GiB of memory.
. "$T_TOP/tools/bench/harness/part.sh"

big_drive=$T_BIN/../selftests/progs/big_drive

results=$("$big_drive" start 61440 80) || exit 1
read -r reads bytes cpu_ms objects index_bytes table_bytes <<<"$results"
row "simulated: reads to start 61 TB, 80 % full, after a crash" "$reads" 20000 '<=' 1
echo "  $reads reads, $((bytes >> 20)) MiB and $cpu_ms ms of CPU for $objects objects of 4 MiB;" \
	"memory: $((index_bytes / objects)) bytes for each object," \
	"$((table_bytes / 61440)) kB for each TB" >&3

results=$("$big_drive" cpu 30 122880 32) || exit 1
read -r small large <<<"$results"
row "simulated: CPU us for each GiB written, 122 TB to 30 GB" "$large" "$small" '<=' 1.1
done_testing
