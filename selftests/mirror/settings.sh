#!/bin/bash
# A promotion applies the other site's settings, and a failback brings their changes back. They never
# fail a round, and the second site's own settings stay there.
# lane: ci
# parallel: yes
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/mirror/lib.sh"

limit() { # DIR: in MiB
	claudefs quota get --json "$1" | json "sum(q['limit_bytes'] >> 20 for q in j['quotas'] if q['path'] == '$1')"
}
rules() { claudefs snapshot schedule --json "$1" | json "sorted(r['keep'] for r in j['schedules'])"; }
trash_days() { claudefs volume ls --json "$1" | json "j['volumes'][0]['trash_seconds'] // 86400"; }
user_limit() { claudefs quota get --json "$1" --user 1001 | json "j['quotas'][0]['limit_bytes'] >> 20"; }
settings() { # SITE
	echo "$(limit "$1/home/ann") $(limit "$1/home/bob") $(limit "$1/home/bob/sub")" \
		"$(user_limit "$1/home/ann") $(trash_days "$1/home/bob") $(rules "$1/home")"
}
promote() { claudefs mirror promote "$@" 2>warnings >/dev/null; }

tree_begin
claudefs quota set a --bytes 1G
claudefs trash on a --keep 3d >/dev/null
claudefs quota set a/home --default --bytes 10M >/dev/null
add_home ann 0 && add_home bob 1
mkdir a/home/bob/sub
claudefs quota set a/home/bob --bytes 20M
claudefs quota set a/home/bob/sub --bytes 5M
claudefs quota set a/home/ann --user 1001 --bytes 2M
try "the homes are mirrored" mirror_pair home --interval 1d
claudefs snapshot schedule a/home --every 1d --keep 30
claudefs snapshot schedule a/home --every 1w --keep 4
claudefs snapshot schedule b/home --every 1w --keep 52
expect_sync a/home b/home "their files arrive"
is "$(settings b)" "0 0 0 0 0 [52]" "the replica has only its own settings"

try "the second site is promoted" promote b/home
is "$(settings b)" "10 20 5 2 3 [30, 52]" "it has the first site's settings, and its own schedule"
like "$(<warnings)" "schedule for every 7d .* has its own" "the command names the schedule that differs"
like "$(<warnings)" "quota of a directory above it .* cannot travel" "and the quota above the mirror"

claudefs quota set b/home/bob --bytes 40M
claudefs quota set b/home/ann --user 1001 --bytes none
claudefs snapshot schedule b/home --every 1d --keep 10
random_file b/home/bob/large 25
expect_sync b/home a/home "the first site's former quota fails no round"
try "the first site is promoted again" promote a/home
is "$(settings a)" "10 40 5 0 3 [4, 10]" "it has the changes, but not the second site's own schedule"

claudefs quota set a/home --default --bytes 30M >/dev/null
random_file a/home/ann/large 15
expect_sync a/home b/home "the quota that the second site had adopted fails no round"
try "it is promoted by force" promote --force b/home
is "$(settings b)" "30 40 5 0 3 [10, 52]" "and has the latest settings"
try "the first site gives way" claudefs mirror resync a/home
is "$(find a/home/.snap -maxdepth 1 -name 'diverged-*')" "" "its top has not changed, and keeps no snapshot"
try "its mirror is removed" claudefs mirror remove --force a/home
is "$(settings a)" "30 40 5 0 3 [4, 10]" "which brings its quotas back"

printf '0 0 1\n1000 2000 2\n' >uids
try "a single volume is mirrored with a map" mirror_pair plain --interval 1d --uid-map uids
claudefs quota set a/plain --user 1001 --bytes 2M
claudefs quota set a/plain --user 1002 --bytes 3M
try "and promoted" promote b/plain
is "$(claudefs quota get --json b/plain --user 2001 | json "j['quotas'][0]['limit_bytes'] >> 20")" 2 \
	"a user's quota is translated"
like "$(<warnings)" "unmapped ID 1002" "the command names one that is not"
try "the failback" promote a/plain
is "$(claudefs quota ls --json a/plain | json "sorted(q['id'] for q in j['quotas'] if q['limit_bytes'])")" \
	"[1001, 1002]" "leaves both"

claudefs volume create a/free
mkdir a/free/{early,late,other}
for dir in a/free/*; do claudefs quota set "$dir" --bytes 5M; done
try "a volume with three quotas is mirrored" mirror_pair free --interval 1d
expect_sync a/free b/free "its directories arrive"
claudefs quota set b/free/early --bytes none
try "it is promoted" promote b/free
is "$(limit b/free/early) $(limit b/free/late)" "0 5" "the replica's own 'none' wins"
like "$(<warnings)" "early: .*quota of bytes .* has its own" "and is named"
try "the failback" promote a/free
is "$(limit a/free/early)" 5 "leaves the first site's quota"
expect_sync a/free b/free "a round lifts the second site's quotas"
claudefs quota set b/free/late --bytes none
try "after a forced promotion" promote --force b/free
is "$(limit b/free/early) $(limit b/free/late) $(limit b/free/other)" "0 0 5" \
	"'none' wins over a lifted quota too"
mirror_end
