#!/bin/bash
# The files of client/data form no call cycle, so a write can be read from top to bottom.
# lane: gate
# needs: nothing
# parallel: yes
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"

symbols() { # TYPE: lines of "SYMBOL FILE"
	local source name
	for source in "$T_TOP"/client/data/{,*/}*.c; do
		name=${source#"$T_TOP"/} name=${name%.c}
		nm -P "$T_BIN/../obj/$name.o" | awk -v type="$1" -v file="${name##*/}" '$2 == type {print $1, file}'
	done | sort
}

join -o 1.2,2.2 <(symbols U) <(symbols T) | sort -u >calls
try "the call graph has the write path" grep -qx 'data_flush data_objects' calls
try "and no cycle" tsort calls
done_testing
