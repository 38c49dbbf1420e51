#!/bin/bash
# Three mounts fill a store without fsync: each gets ENOSPC, and all that was accepted is stored.
# fallocate reserves space that df shows, that survives a crash, and that stays writable.
# lane: ci
# parallel: yes
# timeout: 300
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/writeback/lib.sh"

cluster_real || skip_all "this would fill a real file system"
cluster_start 512M
for m in a b c; do cluster_mount $m; done
head -c 16M /dev/urandom >payload
head -c 2900000 payload >a.source # wastes a third of an 8 MiB segment
head -c 700001 payload >b.source
head -c 90000 payload >c.source
reserved() { cluster_status 's["space"]["reserved_bytes"]'; }

like "$(fallocate -l 100G a/huge 2>&1)" "No space left" "fallocate refuses more than there is"
is "$(stat -c '%s %b' a/huge) $(reserved)" "0 0 0" "and leaves nothing behind"
echo header >a/trimmed
fallocate -n -l 8M a/trimmed
is "$(reserved)" $(((8 << 20) - 7)) "a file with inline data gets its reservation"
echo more >>a/trimmed
truncate -s 12 a/trimmed
is "$(reserved) $(xargs <b/trimmed)" "0 header more" "truncation frees what lies beyond the end"

empty=$(free_mib a)
try "reserve 16 MiB" fallocate -l 16M a/reserved
try "reserve space that idle mounts hold as grants" fallocate -l $((empty - 80))M a/ballast
try "df shows the reservations" test "$(free_mib a)" -le 64
total=$(reserved)
cluster_kill9 server
cluster_restart
cat a/trimmed >/dev/null
is "$(reserved)" "$total" "reservations survive a crash"

available=$(free_mib c) pids=()
for m in a b c; do
	fill $m $m.source &
	pids+=($!)
done
wait "${pids[@]}"
for m in a b c; do like "$(cat $m.error)" "No space left" "mount $m gets ENOSPC"; done
try "most of what df showed was usable" test "$(du -cm a/[abc].* | tail -n 1 | cut -f 1)" -ge $((available / 2))
try "a reserved range can be reserved again on a full store" fallocate -l 16M b/reserved
try "another mount fills the reservation, in unaligned writes" dd if=payload of=b/reserved bs=100000 conv=notrunc
for m in a b c; do cluster_umount $m; done

cluster_mount d
for m in a b c; do try "all that $m accepted is stored" accepted_intact $m d $m.source; done
try "the reserved file is stored" cmp payload d/reserved
rm d/ballast
try "deleting a reservation frees its space at once" cp payload d/again
is "$(reserved)" 0 "nothing stays reserved"
fill d a.source
cluster_umount d
cluster_mount a
try "one fast writer's accepted files fit, although they pack badly" accepted_intact d a a.source
cluster_end
try "fsck agrees with the counters" cluster_fsck
done_testing
