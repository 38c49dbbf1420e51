#!/bin/bash
# Rounds repair the files that a replica has lost, and a promotion names those that remain.
# lane: long
# parallel: yes
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/mirror_faults.sh"

make_file() { # PATH
	{ head -c 5M /dev/urandom && echo "marker of $1;" && head -c 100K /dev/urandom; } >"expected-${1##*/}"
	cp "expected-${1##*/}" "a/$1"
}
lost_files() { site_in "$1" claudefs health --json "$CLUSTER_ADDR" | json 'j["damaged_files"]'; }
has_lost() { [ "$(lost_files "$1")" = "$2" ]; }
damage() { # SITE PATH...
	local path
	cluster_umount "$1"
	site_stop "agent-$1"
	site_stop "server-$1"
	for path in "${@:2}"; do cluster_flip "site-$1/store.img" "marker of $path;"; done
	rm -r "cache-$1"
	site_server "$1"
	site_mount "$1"
	for path in "${@:2}"; do fails "$1/$path is damaged" "Input/output" md5sum "$1/$path"; done
	try "health counts them" wait_for 60 has_lost "$1" $(($# - 1))
	site_agent "$1"
}

SITE_SIZE=([a]=512M [b]=512M)
mirror_begin
site_in b claudefs shard add "$CLUSTER_ADDR" >/dev/null
claudefs volume create --shard 0 b/v
claudefs volume create --shard 1 b/w
for volume in v w; do mirror_pair $volume --interval 1h; done
for path in v/same v/changed v/both w/added; do make_file $path; done
for volume in v w; do claudefs mirror sync a/$volume; done

damage a v/both
damage b v/same v/changed v/both w/added
echo more | tee -a expected-changed >>a/v/changed
try "a round goes on although the primary has lost a file too" wait_for 60 claudefs mirror sync a/v
for name in same changed; do try "it has repaired $name" cmp expected-$name b/v/$name; done
try "and sent only the lost objects" test "$(mirror_get b/v round_bytes)" -lt $((9 << 20))
claudefs mirror set a/w --interval 1s
try "a timed round repairs an added shard" wait_for 60 cmp expected-added b/w/added
try "health counts only the rest" wait_for 120 has_lost b 1

like "$(claudefs mirror promote b/v 2>&1 >/dev/null)" "^claudefs[^/]*/v/both: it is damaged[^/]*$" \
	"a promotion names that file"
is "$(claudefs mirror promote --force --json a/v 2>/dev/null | json 'j["damaged_files"], j["files"]')" \
	"(1, [{'path': '/v/both'}])" "and so does a forced one"
mirror_stop
cluster_end
done_testing
