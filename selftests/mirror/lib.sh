# shellcheck shell=bash
# lib.sh: mirror_faults.sh, with a mirror of the directory of volumes `home`, on two shards at
# each site. Source it after tap.sh.
. "$T_TOP/selftests/lib/mirror_faults.sh"

tree_begin() {
	local site
	mirror_begin
	for site in a b; do
		try "site $site gets a second shard" site_in $site claudefs shard add "$CLUSTER_ADDR"
	done
	mkdir a/home
	claudefs volume auto a/home
}

add_home() { # NAME SHARD
	claudefs volume create --shard "$2" "a/home/$1" && echo "$1" >"a/home/$1/file"
}

# DIR EXPRESSION: prints it over the list m of the members.
members() { claudefs mirror ls --json "$1" | json "(lambda m: $2)([e for e in j['mirrors'] if e['kind'] == 'member'])"; }
roles() { members "$1" "' '.join(sorted({e['role'] for e in m}))"; }
rounds() { members "$1" "sum(e['rounds'] for e in m)"; }
names() { (cd "$1" && echo *); }
shard_of() { claudefs volume ls --json "$1" | json "j['volumes'][0]['shard']"; }
