#!/bin/bash
# large_folios.sh: runs in the guest, for ../large_folios.sh. Each case is one result.
. "$T_TOP/selftests/lib/vm_guest.sh"
guest_modules fuse && guest_scratch scratch /mnt && mkdir /mnt/t && cd /mnt/t || exit 1
export T_DIR=/mnt/t T_ROOT=/mnt/run B=${T_BIN%/release/bin} T_SLOW=10 JOBS=1
export T_ISOLATED=net T_RACE_ROUNDS=30 T_ROUNDS=8 T_OPS=100 T_SECONDS=1
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_start
if [ -e /share/large_folios.ko ]; then
	cluster_mount small debug
	lacks "the client finds small folios" "large folios" cat client-small.log
	try "the test module is loaded" insmod /share/large_folios.ko
fi
cluster_mount large
like "$(cat client-large.log)" "uses large folios" "the client finds large folios"
cluster_end

suites='coherence/(mapped_slices|appends|busy_mapping|concurrent|dirty_mapping|growing|late_write'
suites+='|pages|ranges|refused_write|sequential|shared|truncation)|writeback/(eviction|replace)'
suites+='|posix/data|persist/mapped'
for source in "$T_TOP"/selftests/*/*.sh; do
	name=${source#"$T_TOP/selftests/"} name=${name%.sh}
	[[ $name =~ ^(${T_SUITES:-$suites})$ ]] || continue
	out=$("$T_TOP/selftests/run.sh" "^$name\$" 2>&1)
	is $? 0 "$name: ${out##*$'\n'}" || diag "$out"
done
done_testing
