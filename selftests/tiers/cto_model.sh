#!/bin/bash
# Random open-write-close sessions on two cto mounts and a strict one, beside long-lived readers:
# every open sees all that was closed before. And fsx on a file whose backing file has a writer.
# lane: gate,long
# parallel: yes
# timeout: 600
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"
# shellcheck source=selftests/lib/cluster.sh
. "$T_TOP/selftests/lib/cluster.sh"

cluster_real || skip_all "another file system"
kernel_need fuse-passthrough
[ ! -e /dev/claudefs_gate ] || skip_all "the module claudefs_gate takes precedence"
export PYTHONPATH=$T_TOP/selftests/lib PYTHONDONTWRITEBYTECODE=1
if in_gate; then rounds=100 ops=500; else rounds=1500 ops=10000; fi

cluster_start
cluster_mount a cache=cto,pass_min=0
cluster_mount b cache=cto,pass_min=0,dirtysize=8M,writeback_delay=1
cluster_mount s
tap_from python3 "$T_TOP/selftests/tiers/cto_model.py" "$T_SEED" "$rounds"

exec {writer}>a/fsx
tap_from "$T_PROGS/fsx" --seed "$T_SEED" --ops "$ops" a/fsx
exec {writer}>&-

cluster_end
done_testing
