#!/bin/bash
# All storage nodes are out for longer than the leader waits for a recall. Every call waits and then
# succeeds, no mount sees an old version of a file, and files that need no target stay usable.
# lane: long
# parallel: idle
# timeout: 420
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/tolerance/lib.sh"
SERVER_SIZE=1G
SERVER_LINES="lease_ms = 2000"
OUTAGE_S=135 # the leader allows 60 lease times
MANY=80 # more than twice the threads of a mount's pool
declare -A workers

mapped() { # FILE [SOURCE]: compares it with `data` through a mapping, or stores SOURCE in it
	python3 - "$@" <<-END
		import mmap, os, sys
		pages = mmap.mmap(os.open(sys.argv[1], os.O_RDWR), 0)
		if sys.argv[2:]:
		    pages[:] = open(sys.argv[2], "rb").read()
		else:
		    assert pages[:] == open("data", "rb").read()
	END
}

reading() { cmp data b/stored; }
reading_coded() { cmp data b/coded/stored; }
reading_cto() { cmp data cto/stored_cto; }
loading() { b/program; }
faulting() { mapped b/faulted; }
syncing() { dd if=data of=b/synced bs=1M conv=fsync status=none && cmp data a/synced; }
exceeding_dirty_limit() { cat data{,,,,,,,} >small/large && cat data{,,,,,,,} | cmp - b/large; }
closing_cto() { cp data cto/closed && cmp data b/closed; }
moving() { mv b/moved/result moved && cmp data moved; }
following() { cmp data b/replaced; }
following_coded() { cmp data b/coded/new; }
following_mapping() { cmp data b/stores; }
following_softerr() { cmp data b/soft; }
following_many() { seq $MANY | xargs -P $MANY -I{} cmp -n 70k data b/many/{}; }
appending() { echo end >>b/log && cat data <(echo end) | cmp - b/log; }
snapshotting() { mkdir b/volume/.snap/during && cmp data b/volume/.snap/during/file; }
start_jobs() {
	local job
	for job; do
		$job >"$job.out" 2>&1 &
		workers[$job]=$!
	done
}

nodes_separate $'copies = 2\ndown_out_seconds = 5' 4 5 6
try "erasure coding is enabled" wait_for 60 claudefs cluster enable erasure "$NODES_ADDR"
head -c 2M /dev/urandom >data
cluster_mount a
mkdir a/{coded,many,moved,other}
try "a directory is erasure-coded" claudefs layout set a/coded 2+1
try "a volume is created" claudefs volume create a/volume
try "the cluster settles" wait_for 120 nodes_settled
for file in stored stored_cto coded/stored faulted; do cp data "a/$file"; done
head -c 2M /dev/zero >a/replaced
truncate -s 2M a/stores # a store into a hole needs no read
cp /bin/true a/program
cluster_umount a
for name in a b; do cluster_mount $name; done
cluster_mount small dirtysize=8M
cluster_mount cto cache=cto
cluster_mount soft softerr,timeo=5
cluster_mount leaving umount_timeo=2

servers_stop 4 5 6
try "the targets are out" wait_for 60 node_is 6 out
try "the cluster does not count as full" test "$(stat -f -c %a a)" -gt 0
# This comes first, because an overwrite waits for the files that its job has closed.
dd if=data of=a/replaced bs=1M conv=notrunc status=none
for file in a/{moved/result,coded/new,log,volume/file} soft/soft leaving/other/left; do
	cp data "$file"
done
mapped a/stores data
for i in $(seq $MANY); do head -c 70k data >"a/many/$i"; done
start_jobs reading reading_coded reading_cto loading faulting syncing exceeding_dirty_limit \
	closing_cto moving following following_coded following_mapping following_softerr \
	following_many appending snapshotting
sleep $OUTAGE_S &
outage=$!

timeout 5 cat b/other/left >/dev/null
is $? 124 "a caller that waits for another mount's file can be killed"
fails "an unmount gives up during a recall" "other/left" claudefs umount -f leaving
cluster_forget leaving
cluster_reap leaving 32
try "... and saves the data" cmp data cache-leaving/recovered/*/data
echo small >a/other/small
is "$(timeout "$(slow 20)" cat b/other/small)" small "waiting recalls hold up none of another file"
like "$(claudefs status a)" "writes wait for targets that are down: 4 of .*remove --force" \
	"status names the targets, and the way out"
like "$(health 1)" "writes wait, and so do other mounts .*remove --force" "so does health"

wait $outage
for job in "${!workers[@]}"; do try "$job still waits" kill -0 "${workers[$job]}"; done
for i in 4 5 6; do server_start $i; done
for job in "${!workers[@]}"; do
	wait "${workers[$job]}"
	is "$? $(<"$job.out")" "0 " "$job outlasts the outage"
done
lacks "no mount was evicted" "closed session" cat client-{a,b,small,cto,soft}.log
for name in a b small cto soft; do cluster_umount $name; done
servers_stop
cluster_end
done_testing
