#!/bin/bash
# The pairs of a client and a condition that the system search lacks, each on three new servers: see
# pair.sh. T_PAIRS is a regular expression that selects pairs, such as 'cto-(s3|full)'.
# lane: long
# timeout: 2400
# net: host
if [ "$T_ISOLATED" ] && [ "$T_ISOLATED" != net ]; then # only the gateway's build needs the network
	make -s -C "$T_TOP" VARIANT=release fsal >"$T_DIR/fsal.log" 2>&1 || cat "$T_DIR/fsal.log"
	T_ISOLATED=net exec unshare --net "$0"
fi
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/kernel.sh"

for pair in cto-{failover,tls,erasure,s3,eviction} {strict,cto,nowsync,persist,nfs,library}-full; do
	[[ $pair =~ ${T_PAIRS-} ]] || continue
	if [[ $pair = persist-* ]] && ! kernel_has fuse-resend; then
		skip "persist needs Linux 6.9"
		continue
	fi
	dir=$T_DIR/$pair
	mkdir "$dir"
	if tap_from env T_DIR="$dir" bash "$T_TOP/selftests/system/pair.sh" "${pair%-*}" "${pair#*-}"; then
		rm -f "$dir"/*.img
	fi
done
done_testing
