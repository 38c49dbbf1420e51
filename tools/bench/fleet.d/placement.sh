#!/bin/bash
# placement.sh: balance and rebuild of 200 servers with 24 drives of 61 TB, 80 % full. It is
# simulated: the planner and the placement are real, and a rebuild is a model of the real limits
# (selftests/lib/programs/placement_model.c). A drive is assumed to write 3 GB/s and to read 6 GB/s.
. "$T_TOP/tools/bench/harness/part.sh"

DRIVE_WRITES=3000000000
value() { awk -v name="$1" '$1 == name { print $2 }' model; }

for layout in replicas=2 ec=8+3; do
	"$T_BIN/../selftests/progs/placement_model" 200 24 $layout >model || exit 1
	diag "$layout: $(tr '\n' ' ' <model)"
	row "simulated, $layout: worst drive's distance from the mean, in %" \
		"$(value deviation_percent)" 1 '<=' 10
	row "simulated, $layout: hours to rebuild a drive (worst of 16)" \
		"$(value rebuild_seconds)" 3600 '<=' 1
	row "simulated, $layout: KiB of map deltas for that, for each client" \
		"$(value delta_bytes)" 1024 '<=' 64
done
row "simulated: a drive's budget in % of an assumed 3 GB/s" \
	$((100 * $(value drive_rate))) $DRIVE_WRITES '<=' 10
ok "the model has run"
done_testing
