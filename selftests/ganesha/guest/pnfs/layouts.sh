# layouts.sh: a part of ../pnfs.sh. File data goes to both data servers, and not to the metadata server.
# shellcheck shell=bash

# From mountstats: bytes read and written, and the READs and WRITEs that used no layout.
mount_counters() {
	awk -v dir="$T_DIR/p" '$1 == "device" {here = $5 == dir}
		here && $1 == "bytes:" {bytes = $6 + $7}
		here && $1 == "events:" {direct = $27 + $28}
		here && $1 ~ /^(READ|READ_PLUS|WRITE):$/ {all += $2}
		END {print bytes, all - direct}' /proc/self/mountstats
}

# The data server of a file follows from a hash, so it takes many files to be sure of both.
layout_job=(--rw=write --bs=1m --nrfiles=24 --size=48m --end_fsync=1)
try "fio writes and verifies through layouts" verify_job spread p "${layout_job[@]}"
read -r bytes indirect < <(mount_counters)
try "mountstats counts the $bytes bytes" test "$bytes" -ge $((96 << 20))
try "at least 95 % of them bypass the metadata server, which got $indirect READs and WRITEs" \
	test $((indirect * (1 << 20) * 20)) -le "$bytes"
try "its connection has carried less than 5 %: $(tcp_bytes mds) bytes" test $(($(tcp_bytes mds) * 20)) -lt "$bytes"
for gateway in ds1 ds2; do
	try "$gateway has carried $(tcp_bytes $gateway) bytes" test "$(tcp_bytes $gateway)" -ge $((4 << 20))
done
try "the native mount verifies the files" verify_job spread a "${layout_job[@]}" --verify_only
try "a gateway without layouts reads the same" cmp a/spread.0.0 n/spread.0.0
rm p/spread.*
