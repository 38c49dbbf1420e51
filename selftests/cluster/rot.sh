#!/bin/bash
# Bits of one copy flip: fsck of that server names the file, the others are clean, the file is read from another copy, and the server that finds
# out makes its own anew.
# lane: gate
# timeout: 300
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"

fsck() { # SERVER: "its status: errors"
	local out rc=0
	out=$(server_fsck "$1" 2>&1) || rc=$?
	echo "$rc: $(grep '^error: /' <<<"$out")"
}
servers_begin
servers_three
cluster_mount a
mkdir "$T_DIR/a/dir"
# a client reads each MiB from another copy first: one of the two finds it
{ echo "this is rotten"; head -c 1048577 /dev/urandom; echo "and that, too"; head -c 300000 /dev/urandom; } >"$T_DIR/a/dir/file"
cp "$T_DIR/a/dir/file" "$T_DIR/copy"
cluster_sync a
cluster_umount a
servers_stop
for i in 1 2 3; do is "$(fsck $i)" "0: " "server $i is clean"; done
hit=
for i in 1 2 3; do [ "$hit" ] || ! cluster_flip "$T_DIR/$i.img" "this is rotten" 2>/dev/null || hit=$i; done
try "two bits flip on server $hit" cluster_flip "$T_DIR/$hit.img" "and that, too"
for i in 1 2 3; do
	if [ "$i" = "$hit" ]; then
		like "$(fsck "$i")" "^4: error: /dir/file, offset 0: object [0-9a-f.]* cannot be read here; other servers have copies$" "it names the file"
	else
		is "$(fsck "$i")" "0: " "server $i is as clean as before"
	fi
done
like "$("$T_BIN/claudefs" fsck --repair --config "$T_DIR/$hit.conf" 2>&1)" "cannot be repaired by itself" "--repair says what to do"
for i in 1 2 3; do server_start $i; done
try "they start again" wait_for 60 servers_led
try "... and are complete" wait_for 60 servers_up
cluster_mount a
try "the file is whole" cmp "$T_DIR/a/dir/file" "$T_DIR/copy"
mended() { [ "$(server_status "$hit" 's["scrub"]["mended"]')" = 1 ]; }
try "... and its damaged copy is made anew" wait_for 20 mended
cluster_umount a
servers_stop
for i in 1 2 3; do is "$(fsck $i)" "0: " "server $i is clean"; done
cluster_end
done_testing
