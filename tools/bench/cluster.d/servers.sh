#!/bin/bash
# servers.sh: three servers with two replicas, or one with TLS, beside a plain one. All share this
# machine, so the result is the cost of the additional work.
. "$T_TOP/tools/bench/harness/part.sh"

mount_kind() { # one|three|tls
	local SERVERS=() # so that local reads stay on
	case $1 in
	one) CLUSTER_ADDR=127.0.0.1:9510 cluster_mount one cachesize=4G ;;
	three) cluster_mount three cachesize=4G ;;
	tls) CLUSTER_ADDR=127.0.0.1:9511 cluster_mount tls "cachesize=4G,tls=$T_DIR/creds" ;;
	esac
}

measure() { # KIND
	local options=(-t "$threads" -L "$MIB")
	mount_kind "$1"
	rates "$1" "$1/tree" mkdir,create,stat,unlink "${options[@]}" -n $((2000 / threads)) || return
	rates "$1" "$1/tree" write "${options[@]}" -n $((800 / threads)) --fsync || return
	rates "$1" "$1/tree" seqwrite "${options[@]}" || return
	cluster_umount "$1"
	mount_kind "$1"
	rates "$1" "$1/tree" seqread "${options[@]}" && rm -r "${1:?}/tree" || return
	cluster_umount "$1"
}

other=${COMPARED:-three} SERVER_SIZE=8G
cluster_start 8G
servers_begin
if [ "$other" = tls ]; then tls_server 1; else servers_three; fi
for threads in 1 8; do
	rm -f one.* "$other".*
	take_turns measure one "$other"
	table "$threads thread(s), per second" "$other" one
	for phase in mkdir create stat unlink; do table_row $phase $phase; done
	table_row "4 KiB files written and synced" write
	table_row "MiB written" seqwrite
	table_row "MiB read" seqread
done
finish
