#!/bin/bash
# The rules of the tree that includes do not show: its size, which files call which, and struct tags.
# lane: gate
# needs: nothing
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"

sources() { (cd "$T_TOP" && find "$@" -name '*.[ch]' | sort); } # DIRECTORY...
# Lines of "SYMBOL TYPE SOURCE". The sources of optional parts may have no object.
sources client server tools user | sed -n 's/\.c$/.o/p' | while read -r object; do
	[ ! -f "$T_BIN/../obj/$object" ] || echo "$object"
done | env -C "$T_BIN/../obj" xargs nm -APg | awk '{sub(/o:$/, "c", $1); print $2, $3, $1}' >globals
symbols() { # TYPE DIRECTORY: lines of "SYMBOL SOURCE"
	awk -v type="$1" -v dir="$2/" '$2 == type && index($3, dir) == 1 {print $1, $3}' globals | sort
}

join -o 1.2,2.2 <(symbols U server/meta/db) <(symbols T server/meta) | sort -u >calls
try "the call graph of the metadata database is found" grep -qx 'server/meta/db/db.c server/meta/db/view.c' calls
fails "it calls nothing above it" "" grep -v ' server/meta/db/' calls

# lease.c, the table, lies below the folders. Each part may call only those before it.
leader_order="lease.c request session lease admit volume serve routes.c reply.c pipeline.c fair.c dispatch.c
	shard.c stat.c slow_ops.c"
join -o 1.2,2.2 <(symbols U server/leader) <(symbols T server/leader) | sed 's|server/leader/||g' | sort -u >calls
try "the call graph of the leader is found" grep -qx 'dispatch.c pipeline.c' calls
is "$(awk -v order="${leader_order//$'\n'/}" 'BEGIN {for (i = split(order, parts); i > 0; i--) rank[parts[i]] = i}
	{from = $1; to = $2; sub(/\/.*/, "", from); sub(/\/.*/, "", to)}
	!(from in rank) || !(to in rank) || rank[to] > rank[from]' calls)" "" "no part of the leader calls a later one"
leader_files_with() { (cd "$T_TOP/server/leader" && grep -rlE -- "$1" . | xargs); } # PATTERN
is "$(leader_files_with '(->|\.)stage = |cfs_slab_put\(&s->op_pool')" ./pipeline.c \
	"only the pipeline assigns a request's stage, and frees it"
is "$(leader_files_with '(->|\.)wait = ')" ./request/request.c "only one file assigns its reason to wait"
is "$(cd "$T_TOP/client" && grep -rlE -- '(->|\.)kcopy\b' . | xargs)" ./fuse/pages/kcopy.c \
	"only one file can change the state of the kernel's copy of a file"

# The most files that one call cycle within a folder may have. Other folders have no cycle. A limit
# may only fall: if a cycle grows, move the function that is called from below.
cycle_limits="client/core=26 client/data=3 client/fs=20 client/fuse=6 client/lib=2 client/mount=3
	client/nfs=6 client/transport=6 server/cluster=29 server/leader=8 server/member=4 server/meta=35 server/node=6
	server/offline=7 server/raft=10 server/recovery=5 server/s3=19 server/store=24 server/target=18
	tools/claudefs=4 user/dev=2 user/net=5 user/placement=4 user/tls=7"
# Kosaraju's algorithm finds the strongly connected components. Each is a line of "FOLDER SIZE FILE...".
awk 'function visit(file, edges, pass,    others, i) {
		if (seen[pass, file]++)
			return
		for (i = split(edges[file], others); i > 0; i--)
			visit(others[i], edges, pass)
		if (pass == 1)
			finished[++count] = file
		else
			members = members " " file
	}
	{split($3, path, "/"); folder[$3] = path[1] "/" path[2]}
	NR == FNR {if ($2 != "U") home[folder[$3], $1] = $3; next}
	$2 == "U" && (folder[$3], $1) in home {
		callee = home[folder[$3], $1]
		callees[$3] = callees[$3] " " callee
		callers[callee] = callers[callee] " " $3
	}
	END {
		for (file in folder)
			visit(file, callees, 1)
		for (; count > 0; count--) {
			members = ""
			visit(finished[count], callers, 2)
			if ((size = split(members, files)) > 1)
				print folder[files[1]], size members
		}
	}' globals globals >cycles
try "the call cycles are found" grep -q '^server/meta .* server/meta/inode.c' cycles
is "$(awk 'NR == FNR {limit[$1] = $2; next} $2 > limit[$1] + 0' \
	<(tr -s '[:space:]=' '\n' <<<"$cycle_limits" | paste - -) cycles)" "" "no call cycle exceeds the limit of its folder"

code=(bpf client include selftests server tools user)
is "$(cd "$T_TOP" && find "${code[@]}" scripts -type f ! -name '*.pyc' -printf '%h\n' | sort | uniq -c | awk '$1 > 60')" "" \
	"no folder has more than 60 files"
is "$(sources selftests/unit | xargs dirname | sort -u | while read -r dir; do
	[[ -d $T_TOP/${dir#selftests/unit/} || -d $T_TOP/${dir/unit\//} ]] || echo "$dir"
done)" "" "the folders of the unit tests mirror the source"
is "$(cd "$T_TOP" && sources client include server tools user | xargs grep -ohE '\b(struct|union|enum) cfs_\w+ \{' |
	cut -d' ' -f2 | sort | uniq -d | xargs)" "cfs_ext cfs_inode cfs_pool cfs_watch" \
	"only struct tags of the first release have two definitions"
done_testing
