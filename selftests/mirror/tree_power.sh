#!/bin/bash
# The guide's procedures for a directory of homes, with users at work: through power cuts at one site
# and at both, a planned failover and failback, and the loss and return of the primary's site.
# lane: long
# parallel: yes
# timeout: 1800
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/mirror/lib.sh"

# All its processes are killed, and its mount is gone.
power_off() { # SITE
	suspend_pid "$(cluster_pid "agent-$1")" "$(cluster_pid "server-$1")"
	cluster_kill9 "$1" 2>/dev/null
	site_kill "agent-$1"
	site_kill "server-$1"
}
power_on() { site_server "$1" && site_agent "$1" && site_mount "$1"; }

add_user() { mkdir "$1/home/$2" && chown "$3:$3" "$1/home/$2"; } # SITE NAME UID
write_as() { as "$1" dd of="$2" conv=fsync status=none <<<"$3"; } # UID FILE TEXT

# It renames, links and removes until its mount fails or is read-only.
start_user() { # SITE
	# shellcheck disable=SC2016 # for that shell
	site_spawn user as 1000 sh -ec 'cd "$0"; i=0
		while i=$((i + 1)); do
			mkdir new$$.$i; head -c 70000 /dev/urandom >new$$.$i/data; ln -f new$$.$i/data latest
			rm -rf old; [ ! -e current ] || mv current old; mv new$$.$i current; sleep 0.05
		done' "$1/home/ann"
}
await_user() { wait "$(cluster_pid user)" || true; }

# TO FROM: a refusal may name a mount that a power cut has ended, which is then evicted.
promote_evicting() {
	local error
	error=$(claudefs mirror promote "$1/home" 2>&1) && return
	[[ $error =~ client\ ([0-9]+).*may\ have\ unstored ]] &&
		site_in "$2" claudefs client evict "${BASH_REMATCH[1]}" "$CLUSTER_ADDR"
	echo "$error"
	return 1
}

SITE_SERVER=([a]='lease_ms = 3000' [b]='lease_ms = 3000')
tree_begin
chmod a+x "$T_DIR"
add_user a ann 1000 && add_user a bob 1001 && add_user a cid 1002 && add_user a dan 1003
try "the directory is mirrored" mirror_pair home --interval 1s --bandwidth 4M
expect_sync a/home b/home "its homes arrive"

start_user a
random_file a/home/bob/large 40
expect_status b/home/bob state receiving "a long round begins"
power_off b
add_user a eve 1004 && write_as 1004 a/home/eve/file eve
rm -r a/home/dan
power_on b
try "after a power cut at the second site, a new home arrives" wait_for 120 grep -qx eve b/home/eve/file
try "and a removed one goes" wait_for 60 is_absent b/home/dan

random_file a/home/cid/large 40
expect_status b/home/cid state receiving "another long round begins"
power_off a && power_off b
await_user
power_on b && power_on a
claudefs mirror set a/home --bandwidth 0
expect_recovery a/home b/home "after a power cut at both sites, the mirror goes on"

start_user a
try "a planned failover while a user works" wait_for 120 promote_evicting b a
await_user
like "$(tail -n 1 user.log)" 'Read-only' "ends that user's writes"
mirror_same a/home b/home "and loses none"
write_as 1001 b/home/bob/second planned
try "the failback" wait_for 120 promote_evicting a b
is "$(<a/home/bob/second) $(roles a/home)" "planned primary" "brings the second site's changes"

site_stop agent-b
write_as 1001 a/home/bob/unsent unsent
power_off a
site_agent b
try "the first site is lost, and the second is promoted" claudefs mirror promote --force b/home
write_as 1002 b/home/cid/later later
add_user b fay 1005
rm -r b/home/eve
start_user b
power_on a
expect_status a/home error "both ends are primaries" "the first site returns, and reports the conflict"
try "it gives way" claudefs mirror resync a/home
try "and deletes the home that the second site has removed" is_absent a/home/eve
is "$(cat a/home/{bob/.snap/diverged-*/unsent,cid/later} | xargs)" "unsent later" \
	"it keeps its unsent changes in a snapshot, and gets the new ones"
try "the failback after that" wait_for 120 promote_evicting a b
await_user
mirror_same b/home a/home "loses nothing"
for site in a b; do
	try "site $site is healthy" wait_for 90 site_in $site claudefs health "$CLUSTER_ADDR"
done
mirror_end
