#!/bin/bash
# The files of client/data form no call cycle, so a write can be read from top to bottom.
# lane: gate
# needs: nothing
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"

symbols() { # TYPE: lines of "SYMBOL FILE"
	env -C "$T_TOP" find client/data -name '*.c' | sed 's/c$/o/' |
		env -C "$T_BIN/../obj" xargs nm -AP |
		awk -v type="$1" '$3 == type {gsub(/.*\/|\.o:$/, "", $1); print $2, $1}' | sort
}

join -o 1.2,2.2 <(symbols U) <(symbols T) | sort -u >calls
try "the call graph has the write path" grep -qx 'data_flush data_objects' calls
try "and no cycle" tsort calls
done_testing
