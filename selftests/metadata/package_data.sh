#!/bin/bash
# The data of a small directory's files is fetched ahead while programs use it, as an import does.
# Reading only a few files of each directory wastes a bounded amount.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "this counts the client's work"
BYTES=65536

counter() { # NAME
	claudefs status --json ./a | python3 -c '
import json, sys
print(json.load(sys.stdin)["data"][sys.argv[1]])' "$1"
}
has_fetched() { [ "$(counter read_ahead_bytes)" -ge $(($1 * BYTES)) ]; } # FILES

cluster_start 512M
cd "$T_DIR" || exit 1
cluster_mount a
head -c $BYTES /dev/urandom >content
for dir in a/{0..19}; do mkdir "$dir" && tee "$dir"/{0..31} <content >/dev/null; done
cluster_umount a

# These directories exceed the budget, which their use must restore.
cluster_mount a
for dir in {0..7}; do
	cat a/"$dir"/{20,10} >/dev/null
	wait_for 10 has_fetched $(((dir + 1) * 30)) || break
	cat a/"$dir"/{31..0} | md5sum >>sums
done
is "$(wc -l <sums)" 8 "two opens fetch the rest of each directory"
is "$(sort -u sums)" "$(for _ in {0..31}; do cat content; done | md5sum)" "with the right bytes"
try "and the reads use it" test "$(counter read_ahead_used_bytes)" -ge $((8 * 30 * BYTES))
cluster_umount a

cluster_mount a
for dir in a/{0..19}; do cat "$dir"/{20,10} >/dev/null; done
try "unused files are fetched at first" wait_for 10 has_fetched 30
try "but only 9 of their 38 MiB" test "$(counter read_ahead_bytes)" -le $((9 << 20))
cluster_umount a
cluster_end
done_testing
