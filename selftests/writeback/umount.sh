#!/bin/bash
# With the server down, no way of ending a mount hides that dirty data was not stored.
# lane: gate,long
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_real || skip_all "there is no client process"
T_MOUNT_OPTS=${T_MOUNT_OPTS:+$T_MOUNT_OPTS,}writeback_delay=3600
cluster_start
head -c 100000 /dev/urandom >data
mounts=(refused forced term bare lazy patient)
options=syncfs=auto
in_gate || options=syncfs=off
for name in "${mounts[@]}"; do
	case $name in
	lazy | patient) cluster_mount "$name" "$options,umount_timeo=600" ;;
	*) cluster_mount "$name" "$options,umount_timeo=1" ;;
	esac
	mkdir "$name/$name"
done
mkdir bound
mount --bind forced bound
umount forced

# The files are created first, and then written under their leases while the server is down.
descriptors=()
for name in "${mounts[@]}"; do
	exec {fd}>"${name/forced/bound}/$name/"$'new\nline'
	head -c 1 data >&"$fd"
	descriptors+=("$fd")
done
cluster_kill9 server
for fd in "${descriptors[@]}"; do
	tail -c +2 data >&"$fd"
	exec {fd}>&-
done

gave_up() { # NAME
	cluster_forget "$1"
	cluster_reap "$1" 32
	try "$1: the log names the file" grep -q "$1/new.x0aline" "client-$1.log"
	try "$1: its data is in the recovery directory" cmp -i 1 data "cache-$1"/recovered/*/data
}

claudefs umount patient &
patient=$!
kill -TERM "$(cluster_pid term)"
umount -ic "$T_DIR/bare" &
try "umount -l does not wait" claudefs umount -l lazy
out=$(claudefs umount refused 2>&1)
like "$? $out" '^32 .*refused/new\\x0aline: .* not stored.*stays mounted' "umount fails and names the file"
try "the mount stays" cluster_mounted "$T_DIR/refused"
out=$(claudefs mount -o remount,ro none refused 2>&1)
like "$? $out" '^32 .*refused/new.*unchanged' "so does a read-only remount"
out=$(claudefs umount -f bound 2>&1)
like "$? $out" '^32 .*forced/new.*is unmounted.*cache-forced/recovered' "umount -f of a bind mount reports the loss"
for name in forced term bare; do gave_up $name; done

cluster_restart
wait $patient
is $? 0 "an unmount that waited for the server succeeds"
try "claudefs sync succeeds now" claudefs sync refused
try "and the refused unmount" claudefs umount refused
cluster_mount b
for name in refused lazy patient; do
	cluster_forget $name
	cluster_reap $name 0
	try "$name: the data is stored" cmp data b/$name/new*
done
cluster_end
done_testing
