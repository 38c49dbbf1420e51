#!/bin/bash
# An LMDB file keeps the page size of the machine that created it. A backup of it is restored on a
# server with another page size, and goes from there to the other members as a checkpoint: from
# 64 KiB to 4 KiB, and back. A preloaded library fakes the page size that LMDB asks for.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/mistakes.sh"
. "$T_TOP/selftests/lib/recover.sh"
. "$T_TOP/selftests/lib/arch/page_size.sh"
servers_begin
CLUSTER_ADDR=127.0.0.1:9511,127.0.0.1:9512,127.0.0.1:9513
page_size_begin

edit_files() { # DIR
	cluster_mount a
	try "small files of mixed sizes are edited" page_size_edits "a/$1"
	cluster_umount a
	write_files "$1-large"
}

exchange() { # FROM TO: page sizes
	local i
	SERVERS=()
	rm -rf state?
	for i in 1 2 3; do
		two_disks $i 'members = 1@127.0.0.1:9511 2@127.0.0.1:9512 3@127.0.0.1:9513'
		page_size_with "$1" server_start $i
	done
	settled "$1 to $2: a cluster is founded"
	edit_files old
	try "a backup is taken" cfs meta backup "image$1" 127.0.0.1:9511
	servers_stop

	rm -r state1
	try "it is restored with the other page size" page_size_with "$2" cfs meta restore --config 1.conf --yes "image$1"
	page_size_with "$2" start_alone 1
	for i in 2 3; do try "server $i discards its metadata" cfs cluster rejoin --config $i.conf --yes; done
	page_size_with "$2" start 2
	page_size_with 16384 start 3
	try "the other members fetch a checkpoint, and vote" wait_for 120 voters_are 1 3
	try "the restore is accepted" wait_for 120 cfs cluster accept --yes 127.0.0.1:9511
	settled "the cluster is healthy"
	is "$(for i in 1 2 3; do page_size_of "state$i"; done | sort -u)" $(($1 < 32768 ? $1 : 32768)) \
		"every member has the founder's pages"
	servers_stop 1
	nodes_verify "all files are intact without the restored server"
	edit_files new
	page_size_with "$1" start 1
	settled "that server returns with the first page size"
	servers_stop 2
	nodes_verify "it has the new files, too"
	servers_stop 1 3
	for i in 1 2 3; do try "fsck finds nothing on server $i" server_fsck $i; done
}

exchange 65536 4096
exchange 4096 65536
done_testing
