#!/bin/bash
# Weeks pass on the server's clock. Open files stay in use, cached access times expire, and the
# purge of docs/guide/purge.md, as printed, takes only unused files, on two shards and in
# a spread tree.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/atime/lib.sh"
. "$T_TOP/selftests/lib/wall_clock.sh"
. "$T_TOP/selftests/lib/guide/blocks.sh"
cluster_real || skip_all "this steps the server's clock"
wall_begin
LEASE_MS=3000

purge() { purge-scratch "$CLUSTER_ADDR" "$@"; }
follow_guide() {
	guide_block purge "Purge a scratch volume" |
		sed "s|/mnt/data|$T_DIR/a|; s|server1|$CLUSTER_ADDR|" | wall_with server bash -e
}
files() { find seen/scratch -type f -printf '%f\n' | sort | xargs; }
have_moved() { # MOUNT FILE...: to the server's new time
	local file
	claudefs sync a && claudefs sync slow || return
	for file in "${@:2}"; do
		[ "$(stat -c %X "$1/scratch/$file")" -ge "$later" ] || return
	done
}

cd "$T_DIR" || exit 1
export PATH=$T_TOP/docs/examples:$PATH TMPDIR=$T_DIR
wall_step server 0
wall_step slow -30
wall_with server cluster_start 1G
claudefs shard add "$CLUSTER_ADDR" >/dev/null
cluster_mount seen cache=none,noatime
atime_mount a
atime_mount cached
wall_with slow atime_mount slow
claudefs volume create --shard 0 a/scratch >/dev/null
claudefs volume create --shard 1 a/scratch/far >/dev/null
mkdir a/scratch/plain
for file in unused read open log unnoticed slow far/{unused,remote}; do
	echo data >"seen/scratch/$file"
done
cp /bin/sleep seen/scratch/running
claudefs sync seen

fails "the purge needs a number of days" usage purge /scratch 0
fails "and the trash" "trash on" purge /scratch 30
claudefs trash on a/scratch/far >/dev/null
fails "and a volume" "must be a volume" purge /scratch/plain 30
fails "and its path in the file system" "^purge-scratch: .*not in a mount" purge "$T_DIR/a/scratch" 30
fails "it refuses an age beyond the record" "too short.*from [0-9]{4}-" follow_guide

a/scratch/running infinity &
program=$!
cleanup stop_pid $program
wait_for 30 grep -qx running /proc/$program/comm
exec 3<a/scratch/open 4<seen/scratch/unnoticed 5>>a/scratch/log
wall_step server 40
later=$(date -d '39 days' +%s)
try "open and running files stay in use" wait_for 60 have_moved seen open running
exec 3<&- 4<&- 5>&-
stop_pid $program

wait_for 30 atime_knows_time cached "$later"
wait_for 30 atime_knows_time slow "$later"
stat cached/scratch/read >/dev/null
cat a/scratch/read slow/scratch/{slow,far/remote} >/dev/null
try "a client's wrong clock does no harm" wait_for 60 have_moved seen read slow far/remote
wall_step server 41
try "cached access times expire in a day" wait_for 60 have_moved cached read

wall_with server cluster_mount today
make_old today/scratch/unpacked
cluster_umount today
fails "the purge refuses a cluster whose clock is ahead" "clock is ahead" purge /scratch 30
atime_mount dead
cluster_kill9 dead
is "$(follow_guide 2>&1 | grep -o '[a-z]* reports no accesses')" "seen reports no accesses" \
	"it warns of a noatime client, but not of a dead one"
is "$(files)" "log open read remote running slow unpacked" "and takes only the unused files"
try "which are in the trash" claudefs trash restore a/scratch/unused
is "$(<seen/scratch/unused)" data "with their data"

claudefs volume create --shard 1 a/home >/dev/null
claudefs volume move --yes a/home --shard 0 >/dev/null
try "the arrival of another volume does not stop it" follow_guide

odd=a/scratch/$'no\n*trash \\x41 \377'
claudefs volume create --shard 0 "$odd" >/dev/null
claudefs trash off "$odd" >/dev/null
claudefs shard add "$CLUSTER_ADDR" >/dev/null
claudefs volume create --shard 2 "a/scratch/fit é" >/dev/null
claudefs volume create --shard 2 "a/scratch/off é%41" >/dev/null
claudefs trash on "a/scratch/fit é" >/dev/null
claudefs trash off "a/scratch/off é%41" >/dev/null
touch "$odd/precious" a/scratch/{"fit é/old","off é%41/valued",plain/-name}
wall_step server 80
claudefs volume move --yes --force a/scratch/far --shard 0 >/dev/null
claudefs shard add "$CLUSTER_ADDR" >/dev/null
claudefs volume create --shard 3 a/scratch/young >/dev/null
claudefs trash on a/scratch/young >/dev/null
fails "a volume that has arrived is not purged" "too short" wall_with server purge /scratch/far 30
try "nor does it stop the purge of the volume around it" eval 'follow_guide 2>warnings'
is "$(grep -c skipping warnings)" 4 "which warns of each volume with a short record or no trash"
is "$(files)" "precious remote valued" "and spares only those"

claudefs volume create --shard 0 a/spread >/dev/null
claudefs volume auto a/spread --depth 2 2>/dev/null
claudefs trash on a/spread
claudefs volume create --shard 1 a/spread/ann
for shard in 0 1; do
	for job in finished used saved; do claudefs volume create --shard $shard a/spread/ann/$job$shard; done
done
mkdir -p a/spread/{bob,ann/finished{0,1}/out}
echo data | tee a/spread/ann/{finished{0,1}/out,used{0,1}}/result >/dev/null
for shard in 0 1; do
	for name in a b c; do mkdir a/spread/ann/finished$shard/$name && ln a/spread/ann/finished$shard/{out/result,$name}; done
	ln -s result a/spread/ann/finished$shard/out/link
	ln -s nowhere a/spread/ann/used$shard/link
	mkdir a/spread/ann/saved$shard/.snap/mine
done
claudefs sync a
wall_step server 120
later=$(date -d '119 days' +%s)
wait_for 30 atime_knows_time a "$later"
touch -a a/spread/ann/used{0,1}/result -d "@$later"
mkdir a/spread/ann/starting
try "the purge of a spread tree" wall_with server purge /spread 30
is "$(cd seen/spread && find . -mindepth 1 -printf '%P\n' | sort | xargs)" \
	"$(echo ann ann/{saved0,saved1,starting} ann/used{0,1}{,/link,/result} bob)" \
	"removes the unused jobs with all their links, but no user, no new job and no snapshot"
for shard in 0 1; do claudefs trash restore a/spread/ann/finished$shard >/dev/null; done
is "$(cat seen/spread/ann/finished{0,1}/out/result | xargs)" "data data" "they are in the trash"
cluster_end
done_testing
