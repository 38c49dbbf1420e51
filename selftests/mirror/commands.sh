#!/bin/bash
# The mirror commands check their input, keep the secret, and fail clearly when they cannot finish.
# lane: long
# parallel: yes
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/mirror.sh"

add() { claudefs mirror add "$@"; }

T_TLS=1
mirror_begin
chmod 755 .
cp "$T_BIN/claudefs" .
for volume in a/v b/used; do claudefs volume create $volume; done
mkdir a/plain
echo mine >b/used/file
make_tree a/v

refused "either --replica or --to" "add needs a direction" add a/v
refused "needs --address" "a replica needs an address" add b/v --replica
for address in '' 'a b' 10.78.0.2:0 10.78.0.2:65536 '10.78.0.2,' ::1 '[::1' 1,2,3,4,5,6,7,8,9; do
	refused "--address takes" "the address '$address' is refused" add b/v --replica --address "$address"
done
replica=(--replica --address "${SITE_HOST[b]}")
refused "added with --to" "a replica has no interval" add b/v "${replica[@]}" --interval 1s
fails "none of these created the volume" "No such file" stat b/v
refused "must start empty" "a replica must be empty" add b/used "${replica[@]}"
mkdir b/plain
refused "choose a new path" "and a plain directory cannot become one" add b/plain "${replica[@]}"
try "and the refused volume stays writable" mv b/used/file b/used/kept
add b/v "${replica[@]}" >token
is "$(add b/v "${replica[@]}")" "$(<token)" "repeating add prints the same token"
is "$(stat -c %a b/v)" 700 "a new replica is private until it gets the permissions of its primary"
refused "no complete round" "an empty replica cannot be promoted" claudefs mirror promote --force b/v

secret=$(grep -oP '[0-9a-f]{64}(?=@)' token)
refused "a token is a secret$" "a token as an argument is refused" add a/v --to "$(<token)"
refused "not an intact token" "so is a truncated one" add a/v --to <(head -c -2 token)
refused "not an intact token" "and an empty one" add a/v --to /dev/null
refused "too large" "and an endless one" add a/v --to /dev/zero
refused "only a volume" "a plain directory cannot be mirrored" add a/plain --to token
refused "other than /" "nor the root" add a --to token
refused "not a time" "an interval needs a unit" add a/v --to token --interval 5
refused "at least 64K" "a bandwidth has a minimum" add a/v --to token --bandwidth 100
refused "line 2" "a map must be one-to-one" add a/v --to token --uid-map <(printf '0 0 5\n9 4 1\n')
refused "not the root of a mirrored" "none of these added a mirror" claudefs mirror status a/v
try "the token is read from standard input" add a/v --to - --interval 1h --uid-map <(echo 0 0 1) <token
refused "mirrored already" "a volume has one mirror" add a/v --to token
refused "mirrored already" "and a primary does not become a replica" add a/v "${replica[@]}"

try "sync works at the replica" claudefs mirror sync b/v
mirror_same a/v b/v "between sites with separate authorities"
for action in ls status sync pause promote resync remove; do
	refused "only an administrator" "a user cannot run $action" as 1234 ./claudefs mirror $action b/v
done
like "$(claudefs mirror ls b)" $'PATH\nreplica +idle +[0-9]+s +1h  b/v$' "ls shows the end"
is "$(claudefs mirror ls --json a | json '[(m["path"], m["role"], m["uid_map"]) for m in j["mirrors"]]')" \
	"[('a/v', 'primary', [[0, 0, 1]])]" "also as JSON"

claudefs quota set b/v --bytes 4K
head -c 1M /dev/zero >a/v/large
refused quota "sync says why the replica refuses a round" claudefs mirror sync a/v
like "$(claudefs mirror status a/v)" "state: +error.*last error: .*quota" "and so does status"
refused quota "a promotion fails for the same reason" claudefs mirror promote b/v
try "and leaves the primary writable" wait_for 30 touch a/v/writable
claudefs quota set b/v --bytes none
try "--restart drops the failed round" claudefs mirror sync --restart a/v
refused "only be extended" "a map in use cannot change" claudefs mirror set a/v --uid-map <(echo 0 1 100)
try "but it can grow" claudefs mirror set a/v --uid-map <(echo 0 0 100) --bandwidth 1G
is "$(mirror_get a/v interval_seconds) $(mirror_get a/v bandwidth)" "3600 $((1 << 30))" "other settings stay"
refused "needs a setting" "set needs something to set" claudefs mirror set a/v

claudefs mirror pause b/v
refused paused "sync fails at a paused end" claudefs mirror sync b/v
refused paused "and at its peer" timeout 60 claudefs mirror sync a/v
claudefs mirror set a/v --interval 1s
install -o 77 /dev/null a/v/later
wait_for 3 test -e b/v/later
try "nothing arrives meanwhile" is_absent b/v/later
claudefs mirror resume b/v
try "after resume, rounds run by themselves" wait_for 30 test -e b/v/later

mirror_link down
refused interrupted "a promotion is interrupted" timeout --foreground 1 claudefs mirror promote b/v
is "$(mirror_get b/v promoting)" False "and withdrawn"
refused "peer|unreachable|connect" "it fails during a partition" claudefs mirror promote b/v
is "$(mirror_get b/v promoting)" False "and is withdrawn"
site_stop agent-a
refused "no agent" "resync fails without an agent" claudefs mirror resync a/v
is "$(mirror_get a/v resyncing)" False "and is withdrawn"
mirror_link up
site_agent a
try "the mirror recovers" claudefs mirror sync a/v
is "$(mirror_get a/v role) $(mirror_get b/v role)" "primary replica" "with the same roles"

for site in a b; do
	for action in ls status; do claudefs mirror $action $site/v && claudefs mirror $action --json $site/v; done
	site_in $site claudefs status --json "$CLUSTER_ADDR"
done >output.log
is "$(grep -l "$secret" token ./*.log)" token "no status or log has the secret"
mirror_end
