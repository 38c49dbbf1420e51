#!/bin/bash
# The README's servers and then the production page work as printed. A source tree compares equal
# after a restart of everything, and writes go on after any one server is killed.
# lane: long
# parallel: yes
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/netns.sh"
. "$T_TOP/selftests/lib/guide/machines.sh"

GUIDE_PAGES=(../../README)
healthy() { wait_for 120 on server1 "claudefs health"; }
readme() { commands | sed -n "s/^$1\t$2//p"; } # HEADING PROMPT
remount="mount -t claudefs 10.0.0.1,10.0.0.2,10.0.0.3:/ /mnt/data"

command -v curl >/dev/null || skip_all "no curl"
machines_begin server{1,2,3} client1 backup1
for machine in server1 client1; do
	cleanup on $machine "! mountpoint -q /mnt/data || claudefs umount -f /mnt/data"
done

try "one server is set up and mounted" on server1 "$(readme "One server" "")" || exit
try "it stores a file" on server1 "cp $T_TOP/README.md /mnt/data && sync /mnt/data/README.md"
try "its configuration is the default" on server1 "claudefsd --check-config"
try "it stops" on server1 "umount /mnt/data && systemctl stop claudefsd"
try "and passes fsck" on server1 "claudefs fsck --config /etc/claudefs/claudefsd.conf"
on server1 "rm -r /etc/claudefs /var/lib/claudefs/* /dev/disk/by-id/{claudefs.img,DISK1}"

try "the first of three is set up" on server1 "$(readme "Three servers" "server1# ")" || exit
read -r TOKEN2 TOKEN3 TOKEN4 < <(grep -oP -e '--token \K\S+' server1/printed | xargs)
export TOKEN2 TOKEN3 TOKEN4
for machine in server2 server3 client1; do
	try "$machine joins" on $machine "$(readme "Three servers" "$machine# ")" || exit
done
try "the cluster is healthy" healthy || exit

GUIDE_PAGES=(production)
mapfile -t headings < <(commands | cut -f 1 | uniq)
for heading in "${headings[@]}"; do follow "$heading"; done
is "$(on server1 "claudefs target ls" | awk '$4 == "journal" { n++ } END { print n + 0 }')" \
	$((${GUIDE_JOURNAL:-0} * 3)) "only a second disk is reserved for the journal"

try "a source tree is copied" on client1 "cp -a $T_TOP/server /mnt/data && claudefs umount /mnt/data"
for action in stop start; do
	for i in 1 2 3; do on server$i "systemctl $action claudefsd" & pids[i]=$!; done
	wait "${pids[@]}"
done
try "the cluster restarts" healthy || exit
try "the tree compares equal" on client1 "$remount && diff -r $T_TOP/server /mnt/data/server"

head -c 9M /dev/urandom >data
for i in 1 2 3; do
	kill -KILL "$(<server$i/pid)"
	try "writes go on without server$i" on client1 "dd if=$T_DIR/data of=/mnt/data/$i bs=1M conv=fsync"
	on server$i "systemctl start claudefsd"
	try "which returns" healthy || exit
done
on client1 "claudefs umount /mnt/data && $remount"
for i in 1 2 3; do try "file $i is intact" on client1 "cmp $T_DIR/data /mnt/data/$i"; done
done_testing
