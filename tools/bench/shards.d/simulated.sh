#!/bin/bash
# simulated.sh: 64 shards and 1,000 clients in virtual time, and the state of 100,000 idle volumes.
. "$T_TOP/tools/bench/shards.d/lib.sh"

figure() { awk -F '[ =:]+' -v name="$1" '$1 == name { print $2 }' figures; }

"$T_BIN/../selftests/progs/shard_scaling" >figures || exit 1
row "simulated creates on 64 shards, to linear" "$(figure linearity_64)" 1 '>=' 0.9
row "simulated messages per create, 64 shards to 1" "$(figure messages_per_create_64)" "$(figure messages_per_create_1)" '<=' 1
row "an idle volume, KiB of state" "$(figure idle_volume_bytes)" 1024 '<=' 4
ok measured
done_testing
