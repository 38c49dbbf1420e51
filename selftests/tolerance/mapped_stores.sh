#!/bin/bash
# A living program's stores through a mapping survive an outage of storage in which their write-back
# waits: when the process that began it is killed or times out, and when the daemon is replaced.
# lane: long
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/tolerance/lib.sh"

declare -A options=([hard]="dirtysize=8M" [soft]="dirtysize=8M,softerr,timeo=4") mappers=()
! kernel_has fuse-resend || options+=([killed]=persist [replaced]=persist)

store_and_wait() { # NAME: fills the file of that mount through a mapping, and calls msync after the outage
	python3 - "$1" <<-'END'
		import mmap, os, sys, time
		name = sys.argv[1]
		pages = mmap.mmap(os.open(f"{name}/{name}", os.O_RDWR), 0)
		pages[:] = open("new", "rb").read()
		open(f"{name}.stored", "w").close()
		while not os.path.exists("back"):
		    time.sleep(0.2)
		pages.flush()
	END
}
reach_dirty_limit() { for i in {1..24}; do head -c 500K /dev/zero >"$1/$1.$i" || break; done 2>/dev/null; } # NAME
is_at_dirty_limit() { (($(claudefs status --json "$1" | grep -oP '"dirty_bytes": *\K\d+') > 7 << 20)); }

nodes_separate "copies = 2" 4 5
head -c 2M /dev/urandom >old
head -c 2M /dev/urandom >new
cluster_mount other
for name in "${!options[@]}"; do
	cluster_mount "$name" "${options[$name]}"
	dd if=old of="$name/$name" bs=1M conv=fsync status=none
	store_and_wait "$name" &
	mappers[$name]=$!
	try "$name: a program stores through a mapping" wait_for 30 test -e "$name.stored"
done
servers_stop 4 5

waiters=()
for name in hard soft; do
	reach_dirty_limit $name &
	waiters+=($!)
	try "$name: the mount reaches its dirty limit" wait_for 30 is_at_dirty_limit $name
done
sync hard/hard &
syncer=$!
if [ "${options[killed]-}" ]; then
	sync killed/killed &
	waiters+=($!)
	cmp new other/replaced &
	reader=$!
fi
fails "soft: another process's fsync times out" "timed out" sync soft/soft
kill -KILL $syncer "${waiters[@]:2}"
try "hard: another process's fsync can be killed" wait_for 30 tap_gone $syncer
[ -z "${reader-}" ] || try "replaced: the daemon is replaced during a recall" claudefs upgrade replaced
sleep 5 # the client looks at its callers once a second, and gives their requests 2 s more

for i in 4 5; do server_start $i; done
wait "${waiters[@]}" 2>/dev/null
if [ "${reader-}" ]; then
	wait "$reader"
	is $? 0 "replaced: the mount that has waited reads the stores"
fi
try "the cluster settles" wait_for 120 nodes_settled
touch back
for name in "${!options[@]}"; do
	wait "${mappers[$name]}"
	is $? 0 "$name: the program's msync succeeds"
	try "$name: another mount reads all its stores" cmp new "other/$name"
done
for name in "${!options[@]}" other; do cluster_umount "$name"; done
servers_stop
cluster_end
done_testing
