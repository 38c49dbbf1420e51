#!/bin/bash
# files.sh: the memory that many files take, and the server's start with them. A process's own
# memory is RssAnon. LMDB's pages belong to the page cache, and are shown separately.
. "$T_TOP/tools/bench/harness/part.sh"

counter() { claudefs status --json "$CLUSTER_ADDR" | grep -oP "\"$1\": *\K\d+" | sed -n 1p; }

cluster_start 64G
cluster_mount a cachesize=2G
empty=$(memory_kib server RssAnon)
rates setup a/empty mkdir,create -t 16 -n $((FILES * 9 / 160)) || exit 1
rates setup a/small mkdir,write -t 16 -n $((FILES / 160)) -s 8192 && claudefs sync a || exit 1
inodes=$(counter inodes) objects=$(counter objects) own=$(memory_kib server RssAnon)
row files "$inodes" 1
row objects "$objects" 1
row "server: own memory, MiB" "$own" 1024
row "server: growth per file, bytes" $(((own - empty) * 1024)) "$inodes"
row "server: object index per object, bytes" "$(counter index_bytes)" $((objects ? objects : 1))
row "server: LMDB state, MiB" "$(counter db_bytes)" $((1 << 20))
row "server: mapped files in memory, MiB" "$(memory_kib server RssFile)" 1024
row "client: own memory, MiB" "$(memory_kib a RssAnon)" 1024
cluster_umount a

cluster_stop
restart_row "start after a stop"
cluster_kill9 server
restart_row "start after kill -9"
cluster_stop
rm -r state/shard0 || exit 1
restart_row "start without the state, as after a reboot"
finish
