#!/bin/bash
# A comment after a path is no part of it, unless data already exists under the whole name.
# "*:PORT" listens on every address.
# lane: gate
# needs: io_uring
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"

serve() { # LISTEN STATE-DIR TARGET
	[ -z "${pid-}" ] || stop_pid "$pid"
	printf '[server]\nlisten = %s\nstate_dir = %s\n[target.0]\npath = %s\n' "$@" >conf
	: >server.log
	claudefsd --config conf --sched off >>server.log 2>&1 &
	pid=$!
	cleanup stop_pid "$pid"
	wait_for 30 grep -q ' serving on ' server.log || not_ok "the server starts" "$(cat server.log)"
}
state_dir() { # ADDRESS
	claudefs status --json "$1" | grep -o '"state_dir": *"[^"]*"' | cut -d'"' -f4
}

[ "$T_ISOLATED" != net ] || ip link set lo up
claudefs format --size 512M "$T_DIR/img" >/dev/null
serve 127.0.0.1:9621 "$T_DIR/x # fast disk" "$T_DIR/img # first"
is "$(state_dir 127.0.0.1:9621)" "$T_DIR/x" "a comment is no part of a path"
stop_pid "$pid"

mv x "x # fast disk"
mv img "img # first"
serve 127.0.0.1:9622 "$T_DIR/x # fast disk" "$T_DIR/img # first"
is "$(state_dir 127.0.0.1:9622)" "$T_DIR/x # fast disk" "an existing directory of the literal name stays in use"
is "$(grep -c 'conf:[35]: .*which exists' server.log)" 2 "with a warning, also for the target"

serve 127.0.0.1:9623 "'$T_DIR/x # fast disk'" "\"$T_DIR/img # first\""
is "$(state_dir 127.0.0.1:9623)" "$T_DIR/x # fast disk" "quotes name it too"
fails "without a warning" "" grep 'which exists' server.log

if [ "$T_ISOLATED" = net ]; then
	addresses=(127.0.0.1 192.0.2.1)
	ip address add 192.0.2.1/32 dev lo
	! ip address add 2001:db8::1/128 dev lo nodad 2>/dev/null || addresses+=('[2001:db8::1]')
	serve '*:9624' "$T_DIR/x" "'$T_DIR/img # first'"
	for address in "${addresses[@]}"; do
		is "$(state_dir "$address:9624")" "$T_DIR/x" "*:PORT answers on $address"
	done
else
	skip "no network namespace" "*:PORT"
fi
done_testing
