#!/bin/bash
# large.sh: the first copy of large files, from `mirror add` on, beside iperf3 with as many bytes.
. "$T_TOP/tools/bench/mirror.d/lib.sh"

sites_start "$MIB"
claudefs volume create a/v && large_files a/v "$MIB" || exit 1
serve 5201 iperf3 --server --bind "${SITE_HOST[b]}"
link=$(site_in a iperf3 --client "${SITE_HOST[b]}" --bytes "${MIB}M" --json |
	json 'round(j["end"]["sum_received"]["bits_per_second"] / 1e6)') || exit 1
copy_us=$(elapsed_us first_copy v) && diff -r a/v b/v || exit 1
rate=$(((MIB << 23) / copy_us))
row "first copy of $MIB MiB to iperf3: $rate Mbit/s to $link" "$rate" "$link" '>=' 0.85
sites_stop
