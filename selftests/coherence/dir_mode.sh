#!/bin/bash
# A directory's new mode applies at once on another mount, although its entries change meanwhile.
# lane: long
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

# Each of its requests is still on the way when a recall for the other mount's mkdir arrives.
may_write_beside_mkdir() { # DIRECTORY
	rm -f stop
	while sleep 0.1 && [ ! -e stop ]; do mkdir "a/$1/$RANDOM$RANDOM"; done &
	setpriv --reuid 1000 --regid 1000 --clear-groups test -w "b/$1" && echo yes || echo no
	touch stop
	wait $!
}

chmod 755 .
cluster_start
cluster_mount a
"$T_BIN/delay_relay" 9519 "${CLUSTER_ADDR##*:}" 300 &
cleanup stop_pid $!
is_relaying() { [ "$(ss -Hltn 'sport = 9519')" ]; }
wait_for 10 is_relaying || exit 1
CLUSTER_ADDR=127.0.0.1:9519 cluster_mount b
mkdir a/shared
for directory in . shared; do
	for mode in 777:yes 755:no 777:yes 755:no; do
		ls b/$directory >/dev/null
		chmod "${mode%:*}" a/$directory
		is "$(may_write_beside_mkdir $directory)" "${mode#*:}" "$directory with mode ${mode%:*}"
	done
done
like "$("$T_BIN/claudefs" status --json b)" '"access_refresh_failed": *0' "no refresh has failed"
cluster_end
done_testing
