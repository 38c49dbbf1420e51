#!/bin/bash
# Random sessions, interleaved records and turns under locks on two cto mounts and a strict one, with
# every call that reads or writes. Between two series a client crashes below an open reader. Then fsx
# on a file whose backing file has a writer. Where the module is loaded, all of it goes through gates.
# lane: long
# parallel: yes
# timeout: 1500
# tiers: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_real || skip_all "another file system"
kernel_need fuse-passthrough
[[ ${T_TIER:-all} =~ ^(all|passthrough)$ ]] || skip_all "passthrough is off"
export PYTHONPATH=$T_TOP/selftests/lib PYTHONDONTWRITEBYTECODE=1
if in_gate; then series=2 rounds=50 ops=500; else series=5 rounds=300 ops=10000; fi
[ -z "${T_ROUNDS-}" ] || rounds=$((T_ROUNDS * 5))
options=cache=cto,pass_min=0

crash_below_reader() {
	local reader
	head -c 2M /dev/zero | tr '\0' x >s/held
	claudefs warmup a/held >/dev/null
	exec {reader}<a/held
	cluster_kill9 a
	KEEP_CACHE=1 cluster_mount a "$options" {reader}<&-
	echo more >>s/held
	: <>a/held # takes a lease, and fetches nothing
	tap_from python3 - "$reader" <<-'END'
		import os, sys
		from passthrough import MIB, check, done
		try:
		    data = os.read(int(sys.argv[1]), 2 * MIB)
		except OSError:
		    data = b""
		check(data.count(0), 0, "a reader that outlives its client gets no bytes that were never written")
		done()
	END
	exec {reader}<&-
}

LEASE_MS=$((${T_SLOW:-1} > 1 ? 20000 : 4000)) cluster_start
cluster_mount a "$options"
cluster_mount b "$options,dirtysize=8M,writeback_delay=1"
cluster_mount s
for ((i = 0; i < series; i++)); do
	if ((i)); then
		sync a/model
		crash_below_reader
	fi
	tap_from python3 "$T_TOP/selftests/fast-paths/cto_model.py" $((T_SEED + i)) "$rounds"
done
tap_from python3 "$T_TOP/selftests/fast-paths/cto_single.py" "$T_SEED" "$rounds"

exec {writer}>a/fsx
tap_from "$T_PROGS/fsx" --seed "$T_SEED" --ops "${T_OPS:-$ops}" a/fsx
exec {writer}>&-
exec {writer}>a/cut # this seed cuts a dirty block, and extends the file again
tap_from "$T_PROGS/fsx" --seed 9 --ops 150 a/cut
exec {writer}>&-

cluster_end
done_testing
