# crowd.sh: many light sessions (tools/bench/crowdbench.c), and mounts that cache more than the
# lease table holds. Source it after cluster.sh.
# shellcheck shell=bash

crowd_said() { grep -q "^$1" "$T_DIR/crowd.out" || ! cluster_alive crowd; }
crowd_stop() { ! cluster_alive crowd || stop_pid "$(cluster_pid crowd)"; }
crowd_start() { # MOUNT SESSIONS LEASES: returns when all have their leases, on files made there
	mkdir "$T_DIR/$1/crowd"
	python3 -c 'import os, sys
for i in range(10 * int(sys.argv[2])):
    os.mknod(f"{sys.argv[1]}/{i}")
    print(os.stat(f"{sys.argv[1]}/{i}").st_ino)' "$T_DIR/$1/crowd" "$3" >"$T_DIR/crowd.inodes" || return
	: >"$T_DIR/crowd.out"
	"$T_BIN/crowdbench" "$CLUSTER_ADDR" "$2" "$3" ${T_TLS:+"$T_DIR/tls/client"} \
		<"$T_DIR/crowd.inodes" >>"$T_DIR/crowd.out" 2>&1 &
	echo $! >"$T_DIR/crowd.pid"
	cleanup crowd_stop
	wait_for 600 crowd_said ready && cluster_alive crowd
}
crowd_result() { # prints the milliseconds until all were served again, the evictions and the lost leases
	wait_for 300 crowd_said served && sed -n 's/^served //p' "$T_DIR/crowd.out" | grep .
}

mount_counter() { # MOUNT KEY: a number of its status, at any depth
	"$T_BIN/claudefs" status --json "$T_DIR/$1" | sed -n "s/.*\"$2\": *\([0-9]*\).*/\1/p"
}
reclaimed_pages() { awk '$1 == "pgsteal_file" { print $2 }' /proc/vmstat; } # by the kernel, on the whole machine
dataset_make() { # DIR FILES: of 16 KiB, each filled with its name
	mkdir "$1" && python3 -c 'import sys
for i in range(int(sys.argv[2])):
    with open(f"{sys.argv[1]}/{i}", "wb") as file: file.write(b"%8d" % i * 2048)' "$@"
}
dataset_read() { # DIR FILES: fails on a wrong byte
	python3 -c 'import sys
for i in range(int(sys.argv[2])):
    with open(f"{sys.argv[1]}/{i}", "rb") as file: assert file.read() == b"%8d" % i * 2048, i' "$@"
}
