#!/bin/bash
# New seeds of the system search, some with storage that stays away for 150 s. T_SEARCH replaces
# them with other options of main.py, such as '--start 7 --seeds 1'.
# lane: long
# timeout: 3600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/system/lib.sh"
. "$T_TOP/selftests/lib/failures/hold.sh"

hold_begin
if [ "${T_SEARCH-}" ]; then
	read -ra options <<<"$T_SEARCH"
	system_search "${options[@]}"
else
	system_search --start "$T_SEED" --seeds "$(long 59 200)" --parallel 3
	system_search --start $((T_SEED + 1000)) --seeds 3 --parallel 3 --long-outage 150
fi
done_testing
