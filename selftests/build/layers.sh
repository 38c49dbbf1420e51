#!/bin/bash
# The rules of the tree that includes do not show: its size, which files call which, and struct tags.
# lane: gate
# needs: nothing
# parallel: yes
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"

sources() { (cd "$T_TOP" && find "$@" -name '*.[ch]' | sort); } # DIRECTORY...
symbols() { # TYPE DIRECTORY...: lines of "SYMBOL SOURCE"
	sources "${@:2}" | sed -n 's/\.c$/.o/p' | env -C "$T_BIN/../obj" xargs nm -AP |
		awk -v type="$1" '$3 == type {sub(/o:$/, "c", $1); print $2, $1}' | sort
}

join -o 1.2,2.2 <(symbols U server/meta/db) <(symbols T server/meta) | sort -u >calls
try "the call graph of the metadata database is found" grep -qx 'server/meta/db/db.c server/meta/db/view.c' calls
fails "it calls nothing above it" "" grep -v ' server/meta/db/' calls

# lease.c, the table, lies below the folders. Each part may call only those before it.
leader_order="lease.c request session lease admit volume serve routes.c reply.c pipeline.c dispatch.c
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
