#!/bin/bash
# Rounds go on, and the lag is right, whichever server or agent has a wrong wall clock.
# lane: long
# parallel: idle
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/mirror.sh"
. "$T_TOP/selftests/lib/wall_clock.sh"

lag_between() { # MIN MAX: at both sites
	local site lag
	for site in a b; do
		lag=$(mirror_get $site/v lag_seconds) && ((lag >= $1 && lag <= $2)) || return
	done
}
is_dated_today() { (($(mirror_get b/v data_time_ns) / 10 ** 9 / 3600 - EPOCHSECONDS / 3600 <= 0)); }

wall_begin
mirror_begin
for site in a b; do
	site_stop agent-$site
	site_stop server-$site
	wall_with server-$site site_server $site
	wall_with agent-$site site_agent $site
done
mirror_pair v --interval 1s
for clock in {server,agent}-{a,b}; do
	for days in 20 -20 0; do
		wall_step "$clock" $days
		touch "a/v/$clock$days"
		try "$clock at $days days: a round runs" wait_for 60 test -e "b/v/$clock$days"
		try "... and the lag is small" wait_for 60 lag_between 0 600
	done
done
try "the data's time is right again" wait_for 60 is_dated_today

wall_step server-a 20
claudefs mirror sync a/v
claudefs mirror pause a/v
wall_step server-a 0
try "the lag of a round from the future grows" wait_for 60 lag_between 3 600
mirror_end
