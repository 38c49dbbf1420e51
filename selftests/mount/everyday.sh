#!/bin/bash
# claudefs info and warmup for an ordinary user, a repeated mount, and the warnings of format.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/volume_commands.sh"

info() { # PATH KEY...
	as 1001 claudefs info --json "$1" | grep -oP "\"($(IFS='|' && echo "${*:2}"))\":\K[^,}]*" | xargs
}

commands_begin
cluster_mount c writeback_delay=3600
mkdir c/set
head -c 2M /dev/urandom >c/set/file
is "$(info c/set/file replicated_bytes cached_bytes dirty_bytes)" "0 2097152 2097152" "new data is dirty"
is "$(info c/set/file dirty_bytes)" 2097152 "info leaves it so"
echo small >c/set/secret
python3 -c 'import os
fd = os.open("c/sparse", os.O_CREAT | os.O_WRONLY)
for i in range(300):
    os.pwrite(fd, os.urandom(4096), i << 20)'
claudefs sync c
is "$(info b/set/file replicas replicated_bytes s3_bytes cached_bytes dirty_bytes server up bytes)" \
	"1 2097152 0 0 0 $CLUSTER_ADDR true 2097152" "stored data has a server"
is "$(info b/set/secret inline_bytes targets)" "6 []" "a small file is in the metadata"
is "$(info b/sparse replicated_bytes bytes)" "1228800 1228800" "each of many extents counts once, and no hole"
like "$(claudefs info b/set/file)" "layout +replicated.*2.0 MiB as 1 replica.*$CLUSTER_ADDR +0 +up +2.0 MiB" "the text"
like "$(claudefs info b/set)" "a directory on shard 0.layout +replicated$" "a directory has only a layout"
chmod 600 b/set/secret
mkfifo b/fifo
refused "Permission denied" "info needs read permission" as 1001 claudefs info b/set/secret
refused "only regular files" "it does not open a FIFO" claudefs info b/fifo
refused "not on a ClaudeFS mount$" "it knows no other file system" claudefs info bin

like "$(as 1001 claudefs warmup b/set/secret b/set/file 2>&1; echo "exit $?")" \
	"secret: Permission denied.1 file, 2.0 MiB cached; fetched 2.0 MiB.*exit 1$" "a user warms up what they may read"
is "$(info b/set/file cached_bytes)" 2097152 "it is then cached"
try "with the right content" cmp b/set/file c/set/file
is "$(claudefs warmup --json b/set $'b/\xe9' 2>/dev/null | json 'j["errors"][0]["path"]')" \
	'b/\xe9' "the JSON names a failed path that is not UTF-8"
claudefs snapshot create b/set first >/dev/null
rm b/set/file
is "$(info b/set/.snap/first/file replicated_bytes)" 2097152 "info works in a snapshot"
cluster_umount c

source=$(findmnt -no SOURCE "$T_DIR/b")
like "$(claudefs mount "$source" b 2>&1; echo "exit $?")" "already mounted.*exit 0$" "a repeated mount succeeds"
refused "already mounted" "unless it asks for a read-only one" claudefs mount -o ro "$source" b
for option in noexec cache=none; do
	refused "with other options" "or for $option" claudefs mount -o $option "$source" b
done
try "the source may be written differently" claudefs mount 127.0.0.2,127.0.0.1:/ b
is "$(findmnt -n "$T_DIR/b" | wc -l)" 1 "none of them stacks"

claudefs meta lost
claudefs meta backup image >/dev/null
has_both() { [ "$(claudefs events | grep -o 'meta [a-z]*' | xargs)" = "meta lost meta backup" ]; }
try "the history tells meta lost from meta backup" wait_for 10 has_both

mkdir disk
mount -t tmpfs -o size=300M none disk
cleanup umount "$T_DIR/disk"
lacks "format is quiet about a target that fits" warning sh -c 'claudefs format --size 256M disk/fits 2>&1'
is "$(claudefs format --json --size 1G 'disk/"large' 2>warning | json 'j["path"]')" 'disk/"large' "its JSON quotes the path"
like "$(<warning)" "warning: .* has space for only .* of 1.0 GiB" "it warns of a smaller disk"
commands_end
