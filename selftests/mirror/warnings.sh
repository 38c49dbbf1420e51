#!/bin/bash
# Health reports a promotion that was killed before it applied the settings, and a replica that
# cannot store settings or delete previous points. The latter fails no round and no promotion.
# lane: ci
# parallel: yes
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/mirror/lib.sh"

reports() { [[ $(site_in b claudefs health "$CLUSTER_ADDR") =~ $1 ]]; } # REGEX
is_healthy() { site_in b claudefs health "$CLUSTER_ADDR"; }
limit() { claudefs quota get --json "$1" | json "j['quotas'][0]['limit_bytes'] >> 20"; } # in MiB

kill_promotion() { # DIR: after it has given its order
	local pid
	kill -STOP "$(cluster_pid agent-b)"
	claudefs mirror promote "$1" &
	pid=$!
	wait_for 30 mirror_has "$1" promoting True
	kill -KILL $pid
	wait $pid || true
	kill -CONT "$(cluster_pid agent-b)"
} 2>/dev/null

tree_begin
mkdir faulty
ln -s "$T_BIN/../selftests/mirror/faulty_agent" faulty/claudefs-mirror
site_stop agent-b
T_BIN=$T_DIR/faulty site_agent b
add_home ann 1
for dir in home plain; do try "$dir is mirrored" mirror_pair $dir --interval 1d; done

touch refuse-OFFER
claudefs quota set a/home/ann --bytes 20M
claudefs quota set a/plain --bytes 20M
for dir in home plain; do
	expect_sync a/$dir b/$dir "$dir has a round although its settings are refused"
	try "a sync at the replica succeeds too" claudefs mirror sync b/$dir
	try "health reports them" wait_for 30 reports "mirror /$dir: warning: cannot store the settings"
done
rm refuse-OFFER
for dir in home plain; do try "$dir has another round" claudefs mirror sync b/$dir; done
try "which ends the warnings" wait_for 30 is_healthy

touch refuse-AGE
rm a/home/ann/file
try "a round deletes a file" claudefs mirror sync b/home
try "health reports that its previous point stays" \
	wait_for 30 reports "mirror /home: warning: cannot delete"
random_file a/home/ann/large 1
claudefs mirror set a/home --bandwidth 200K
try "a slow pass succeeds meanwhile" claudefs mirror sync b/home
rm refuse-AGE
try "so does the next one" claudefs mirror sync b/home
try "which ends the warning" wait_for 30 is_healthy

for dir in home plain; do
	kill_promotion b/$dir
	expect_status b/$dir role primary "the agents promote $dir after the command was killed"
	try "health says how to apply the settings" wait_for 30 reports "mirror /$dir: .*promote --force"
	is "$(mirror_get b/$dir state)" unfinished "and the mirror shows that state"
	try "that command succeeds" claudefs mirror promote --force b/$dir
	try "and ends the report" wait_for 30 is_healthy
done
is "$(limit b/home/ann) $(limit b/plain)" "20 20" "both have their quotas"
mirror_end
