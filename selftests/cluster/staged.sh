#!/bin/bash
# A small write and its fsync take one request. The data is durable and readable at once, also
# while a target does not answer, and reaches all its targets later.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"

# Each fsync follows one to three scattered writes, which also go to a local reference file.
synced_writes() { # NAME COUNT
	python3 - "$T_DIR" "$@" <<-'END'
		import os, random, sys
		top, name, count = sys.argv[1:]
		random.seed(int(os.environ.get("T_SEED", 1)))
		fds = [os.open(f"{top}/{d}{name}", os.O_RDWR | os.O_CREAT) for d in ("a/", "reference-")]
		for _ in range(int(count)):
		    for _ in range(random.randint(1, 3)):
		        data, off = random.randbytes(random.randint(1, 8192)), random.randrange(8192, 1 << 20)
		        for fd in fds:
		            os.pwrite(fd, data, off)
		    os.fsync(fds[0])
	END
}

same() { cmp "$T_DIR/$1/$2" "$T_DIR/reference-$2"; } # MOUNT NAME

total() { # EXPRESSION SERVER...
	local i sum=0
	for i in "${@:2}"; do sum=$((sum + $(server_status "$i" "$1"))); done
	echo $sum
}

destaged() { [ "$(total 's["staged_objects"]' "$@")" = 0 ]; }

servers_begin
servers_three
cluster_mount a passthrough=off
cluster_mount b
leader=$(servers_leader)
follower=$((leader % 3 + 1))

try "200 small writes are synced" synced_writes first 200
is "$(server_status "$leader" 's["objects"]["writes"]')" 0 "the leader got no object from the client"
is "$(server_status "$leader" 's["ops"]["commit"]["count"]')" 200 "each fsync was one COMMIT"
try "another mount reads them" same b first
try "they reach their targets" wait_for 60 destaged 1 2 3
is "$(total 'sum(t["user_written_bytes"] > 0 for t in s["targets"])' 1 2 3)" 3 "all three have some"

cluster_kill9 "server$follower"
try "small writes are synced while a target is dead" synced_writes second 100
try "another mount reads them" same b second
cluster_umount b
cluster_kill9 "server$leader"
server_start "$follower"
cluster_mount b
try "they survive the death of the leader" same b second
server_start "$leader"
try "all servers return" wait_for 60 servers_up
try "nothing stays staged" wait_for 60 destaged 1 2 3

cluster_umount a
cluster_umount b
servers_stop
for i in 1 2 3; do
	lacks "server $i has all its replicas" '^error|no copy here' server_fsck $i
done
cluster_end
done_testing
