#!/bin/bash
# Either agent or server is killed after each step of a round, a promotion and a resync. The
# operation completes by itself, and the replica shows only complete states.
# lane: long
# parallel: yes
# timeout: 900
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/mirror_faults.sh"

declare -A other=([a]=b [b]=a)
primary=a

start_agent() { T_BIN=$T_DIR/faulty site_agent "$1"; }
is_stopped() { ps -o stat= -p "$(cluster_pid agent-a),$(cluster_pid agent-b)" | grep -q T; }

change() { # DIR
	mv "$1"/dir-* "$1/dir-$SRANDOM"
	random_file "$1/data" 10
	echo "$SRANDOM" >>"$1/log"
	sync -f "$1"
}

# VERB VICTIM COMMAND...: the order outlives the command.
crash_during() {
	local command
	touch "stop-after-$1"
	"${@:3}" >>commands.log 2>&1 &
	command=$!
	wait_for 60 is_stopped || not_ok "an agent reaches $1" "$(tail -n 3 commands.log)" || exit 1
	{ kill -KILL $command && wait $command; } 2>/dev/null
	describe "${other[$primary]}/v" >shown
	site_kill "$2"
	if [[ $2 = agent-* ]]; then start_agent "${2#*-}"; else site_server "${2#*-}"; fi
	kill -CONT "$(cluster_pid agent-a)" "$(cluster_pid agent-b)"
}

crash_round() { # VERB VICTIM
	local from=$primary/v to=${other[$primary]}/v
	describe "$from" >expected
	change "$from"
	[[ $1 != @(COMMIT|ADVANCE) ]] || describe "$from" >expected
	crash_during "$@" claudefs mirror sync "$from"
	try "after $1 the replica shows a complete state" diff expected shown
	expect_recovery "$from" "$to" "the round survives the loss of $2"
}

crash_promotion() { # VERB VICTIM
	local from=$primary/v to=${other[$primary]}/v
	change "$from"
	describe "$from" >expected
	crash_during "$@" claudefs mirror promote "$to"
	expect_status "$to" role primary "a promotion survives the loss of $2 after $1"
	try "nothing is lost" diff expected <(describe "$to")
	expect_recovery "$to" "$from" "the former primary follows"
	primary=${other[$primary]}
}

crash_resync() { # VERB VICTIM
	local old=$primary/v new=${other[$primary]}/v
	claudefs mirror promote --force "$new" >>commands.log
	change "$old"
	change "$new"
	describe "$old" >expected
	crash_during "$@" claudefs mirror resync "$old"
	expect_recovery "$new" "$old" "a resync survives the loss of $2 after $1"
	try "the divergent state is kept" diff expected <(describe "$old"/.snap/diverged-*)
	rmdir "$old"/.snap/diverged-*
	primary=${other[$primary]}
}

SITE_SERVER=([a]='lease_ms = 2000' [b]='lease_ms = 2000')
mirror_begin
mkdir faulty
ln -s "$T_BIN/../selftests/mirror/faulty_agent" faulty/claudefs-mirror
for site in a b; do
	site_stop agent-$site
	start_agent $site
done
try "a mirror is added" mirror_pair v --interval 1d
make_tree a/v/dir-0
expect_sync a/v b/v "the first round"

for victim in {agent,server}-{a,b}; do
	for verb in SNAPSHOT BEGIN RECEIVE COMMIT ADVANCE; do crash_round $verb "$victim"; done
	for verb in FREEZE HAND_OVER TAKE_OVER; do crash_promotion $verb "$victim"; done
	for verb in FREEZE YIELD REVERT; do crash_resync $verb "$victim"; done
done

touch corrupt
change a/v
expect_failure a/v b/v "differs from what was sent" "verification finds wrongly stored data"
rm corrupt
expect_sync a/v b/v "and the next attempt stores it correctly"
mirror_end
