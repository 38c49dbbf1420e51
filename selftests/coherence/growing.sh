#!/bin/bash
# Busy readers follow a file that grows on another mount, beside calls that return its size.
# lane: ci,long
# parallel: yes
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

rounds=${T_RACE_ROUNDS-$(by_lane 50 200)}
recalls=$((rounds / 12 + 1)) # with one writer, a round has hundreds of writes and a recall
cluster_start
cluster_mount a
cluster_mount b
for how in write_near write_far write_direct fallocate truncate copy; do
	try "$how keeps what another mount has appended" python3 "$T_TOP/selftests/coherence/extend.py" "$how"
done
for call in stat chmod link list; do
	try "new records are readable beside $call" \
		"$T_PROGS/follow_growth" "a/$call" "b/$call" 100000000 "$recalls" "$call"
done
try "and in a file that is often truncated" "$T_PROGS/follow_growth" a/short b/short 4 "$recalls" stat
try "writes from both mounts are stored beside stat" \
	"$T_PROGS/follow_growth" a/both b/both 100000000 "$rounds" stat both
try "and between truncations" "$T_PROGS/follow_growth" a/cut b/cut 8 "$rounds" stat both
rewrite() { python3 "$T_TOP/selftests/coherence/rewrite.py" "a/rewrite-$1" "$1/rewrite-$1" "$rounds"; }
try "and over the place of another mount's truncation" rewrite b
for how in unaligned preallocated presized locked; do
	try "both mounts write $how strides and read the newest" \
		python3 "$T_TOP/selftests/coherence/strides.py" "$rounds" "$how"
done
share_page() { python3 "$T_TOP/selftests/coherence/shared_page.py" "$rounds" a "$1"; }
try "a read beside a write sees what another mount has written to that page" share_page b

echo first >a/private
exec {held}<>b/private
is_public() { (cd b && setpriv --reuid 65534 --regid 65534 --clear-groups cat private); }
try "another user reads a file that is open" is_public
echo second >>a/private
chmod 600 a/private
fails "but not once it has grown and become private" "Permission denied" is_public
exec {held}<&-

if ! in_gate; then
	cluster_mount_unobserved c
	for call in stat chmod; do
		try "callers in another PID namespace read new records beside $call" \
			"$T_PROGS/follow_growth" "a/c$call" "c/c$call" 100000000 "$recalls" "$call"
	done
	try "and their writes are stored" "$T_PROGS/follow_growth" a/cboth c/cboth 8 "$rounds" stat unobserved
	try "also after a truncation" rewrite c
	try "and they read a shared page correctly" share_page c
	try "without EINTR if nothing races" python3 "$T_TOP/selftests/coherence/in_turn.py"
fi
fails "the readers do not hold up a recall until their mount is evicted" "" \
	grep "closed session" client-*.log
cluster_end
done_testing
