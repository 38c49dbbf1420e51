#!/bin/bash
# tls.sh: a mount of a server with TLS takes turns with a mount of one without. Reads use a new mount.
. "$T_TOP/tools/bench/harness/part.sh"

mount_kind() { # plain|tls
	if [ "$1" = plain ]; then
		CLUSTER_ADDR=127.0.0.1:9511 cluster_mount plain
	else
		CLUSTER_ADDR=127.0.0.1:9512 cluster_mount tls "tls=$T_DIR/creds"
	fi
}

measure() { # KIND
	mount_kind "$1"
	rates "$1" "$1/small$round" mkdir,create,unlink -t 1 -D 0 -n 2000 || return
	rates "$1" "$1/large" seqwrite -t 1 -L "${MIB:-512}" || return
	cluster_umount "$1"
	mount_kind "$1"
	rates "$1" "$1/large" seqread -t 1 -L "${MIB:-512}" && rm -r "${1:?}/large" || return
	cluster_umount "$1"
}

SERVER_SIZE=4G
servers_begin
server_make 1 ''
tls_server 2
wait_for 30 grep -q ' serving on ' claudefsd1.log || exit 1
take_turns measure plain tls
rate_row "create, TLS to plaintext" op/s {tls,plain}.create 0.9
rate_row "unlink, likewise" op/s {tls,plain}.unlink 0.9
rate_row "sequential write, likewise" MiB/s {tls,plain}.seqwrite 0.7
rate_row "sequential read, likewise" MiB/s {tls,plain}.seqread 0.7
finish
