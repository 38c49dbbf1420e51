#!/bin/bash
# On a slow, lossy link, a round resumes without starting over after a crash, a takeover by a
# second agent, a pause or a partition. Data is compressed, and the bandwidth is limited.
# lane: long
# parallel: yes
# timeout: 900
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/mirror_faults.sh"

has_received() { (($(mirror_get b/v round_bytes) >= $1 << 20)); } # MIB
sent_mib() { echo $((($(mirror_link_bytes) - mark) >> 20)); }

# Returns when 40 MiB of a round with 64 MiB have been applied. The rest may be in progress, and so
# be sent twice.
start_round() {
	random_file a/v/data 64
	mark=$(mirror_link_bytes)
	claudefs mirror sync a/v >>commands.log 2>&1 &
	command=$!
	wait_for 60 mirror_has b/v state receiving || not_ok "the round starts"
	wait_for 60 has_received 40 || not_ok "the round advances"
}

finish_round() { # WHAT
	wait "$command"
	expect_recovery a/v b/v "$1"
	try "applied pages are not sent again" test "$(sent_mib)" -lt 100
}

SITE_SERVER=([a]='lease_ms = 2000' [b]='lease_ms = 2000')
mirror_begin --rtt 4 --loss 0.1
try "a mirror is added" mirror_pair v --interval 1d --bandwidth 8M
claudefs mirror set a/v --address "${SITE_HOST[b]},${SITE_HOST[b]}:9531"
expect_sync a/v b/v "an empty volume"

mark=$(mirror_link_bytes)
seq -f 'line %060.0f' 500000 >a/v/text
expect_sync a/v b/v "31 MiB of text"
try "are compressed" test "$(sent_mib)" -lt 4
random_file a/v/data 32
SECONDS=0
claudefs mirror sync a/v >>commands.log
try "32 MiB cannot arrive sooner than the limit allows" test $SECONDS -ge 3

for site in a b; do
	start_round
	site_kill server-$site
	site_server $site
	finish_round "server $site restarts"

	site_agent $site agent-second-$site 9531
	start_round
	site_kill agent-$site
	finish_round "a second agent takes over at site $site"
done

start_round
claudefs mirror pause b/v
expect_status a/v error "replica is paused" "a pause interrupts the round"
fails "which is incomplete" "differ|EOF on b/v/data|b/v/data: No such file" cmp a/v/data b/v/data
claudefs mirror resume b/v
finish_round "and is resumed"

start_round
mirror_link down
for site in a b; do
	expect_status $site/v error "does not answer|timed out" "site $site notices a partition"
done
mirror_link up
finish_round "the partition ends"
for site in a b; do expect_status $site/v state idle "the error is cleared at site $site"; done
mirror_end
