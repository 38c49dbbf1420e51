#!/bin/bash
# A client avoids all drives behind a narrow path at once, instead of waiting for each in turn.
# lane: long
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/failures/gray.sh"

bytes_on_path() { tc -s -j qdisc show dev veth3 | jq '.[] | select(.kind == "bfifo") | .bytes'; }
write_once() { dd if=data of=a/data bs=1M conv=fsync status=none; }

# All three servers get the same capacity, so that some groups lack the third.
server_format() { # TARGET
	local size=256M
	[ "$1" -gt 2 ] || size=4G
	"$T_BIN/claudefs" format --size $size --cluster "$SERVERS_UUID" --target-id "$1" "$T_DIR/$1.img" >format.log
}

NETNS_SERVERS+=(4)
GRAY_ADMIN=4
gray_begin jumbo
servers_stop 3
for i in {101..115}; do
	server_format "$i"
	printf '[target.%s]\npath = %s\n' $((i - 100)) "$T_DIR/$i.img" >>3.conf
done
server_start 3
try "a server returns with 16 drives" wait_for 120 gray_is_well
cluster_mount a
head -c 8M /dev/urandom >data
write_once
sleep 20 # a server that has just started is excused

gray_path_rate 3 2mbit 200k # probes wait behind an abandoned write, but do not time out
(until [ -e named ]; do write_once || exit; done) &
writer=$!
gray_names "its path becomes narrow" "client.s., among them .* server .*$NETNS_NET.3:9510"
touch named
wait "$writer"
is $? 0 "the writer gets no error"
before=$(bytes_on_path)
failures=0 silences=0
for _ in {1..40}; do # for longer than a target is avoided
	write_once || failures=$((failures + 1))
	gray_says "server .*$NETNS_NET.3:9510" || silences=$((silences + 1))
	sleep 1
done
sent=$(($(bytes_on_path) - before))
is $failures 0 "further writes succeed"
is $silences 0 "the warning stays while the path is narrow"
diag "they have sent $sent bytes on that path"
# The probes send about 3 MiB, and each abandoned write 1 MiB or more.
try "and try the path only a few times" test "$sent" -lt $((12 << 20))
gray_recovers "the path is mended"
cluster_umount a
servers_stop
done_testing
