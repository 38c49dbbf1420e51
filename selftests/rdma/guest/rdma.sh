#!/bin/bash
# rdma.sh PART...: runs in the guest: servers and mounts over soft-RoCE. Speaks TAP.
. "$T_TOP/selftests/lib/vm_guest.sh"
. "$T_TOP/selftests/lib/rdma_guest.sh"
guest_modules fuse && guest_scratch scratch /mnt && cd /mnt || exit 1
case $1 in
cluster | fabric_*) rdma_start_pair ;;
*) rdma_start ;;
esac || exit 1
export T_DIR=/mnt T_ISOLATED='' T_START_SECONDS=120
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/direct.sh"
CLUSTER_ADDR=$RDMA_HOST:9510 T_MOUNT_OPTS=${T_MOUNT_OPTS:+$T_MOUNT_OPTS,}nolocal_reads
MIB=8
OBEY_MEMLOCK=(setpriv --bounding-set -ipc_lock)

begin() { T_DIR=/mnt/$1 && mkdir "$T_DIR" && cd "$T_DIR" || exit 1; }
on_rdma() { "$T_BIN/claudefs" status --json "$1" | grep -q '"transport": *"rdma"'; }
off_rdma() { local status; status=$("$T_BIN/claudefs" status --json "$1") && ! grep -q '"transport": *"rdma"' <<<"$status"; }
# A mount refreshes the description of a connection when it uses it.
mount_on_rdma() { rmdir "$(mktemp -d -p a)" && on_rdma "$T_DIR/a"; }
verify() {
	fio --eta=never --name=f --directory=a --size=${MIB}M --bs=1M --direct=1 --rw=write \
		--verify=crc32c --end_fsync=1
}
# Each thread of a mount has its own connections, and each of those starts on TCP.
moves_one_sided() { # MIB COMMAND...
	rdma_mark
	"${@:2}" || exit 1
	echo "$(rdma_one_sided_mib) MiB one-sided, $(rdma_tcp_mib) MiB over TCP"
	[ "$(rdma_one_sided_mib)" -ge "$1" ] && [ "$(rdma_tcp_mib)" = 0 ]
}
write_file() { dd if=/mnt/data of=a/file bs=1M conv=fsync status=none; }
read_file() { dd if=b/file bs=1M iflag=direct status=none | cmp - /mnt/data; }
rewrite_and_read() { write_file && read_file; }
stays_on_tcp() { # WHAT
	rdma_mark
	try "$1: data is written" eval 'write_file && write_file'
	is "$(rdma_counter sent_pkts)" "$rdma_packets" "$1: no RDMA packet is sent"
}
no_warnings() { lacks "no link is warned of" "(warning|error): .*(rdma|connection)" cat ./*.log; }

part_link() {
	tap_from env CMOCKA_MESSAGE_OUTPUT=TAP prlimit --memlock=unlimited "${OBEY_MEMLOCK[@]}" \
		"$T_PROGS/rdma_link" "$RDMA_HOST"
}

part_posix() {
	local suite
	cluster_start 1G
	cluster_mount a
	for suite in names attrs data open locks xattr; do
		mkdir "a/$suite"
		tap_from "$T_PROGS/posix_$suite" "$T_DIR/a/$suite"
	done
	try "the mount is on RDMA" wait_for 20 mount_on_rdma
	cluster_end
}

part_mount() {
	cluster_start 1G
	cluster_mount a
	try "fio verifies" verify
	try "writes are one-sided" wait_for 20 moves_one_sided $MIB write_file
	try "the mount reports RDMA" wait_for 20 mount_on_rdma
	try "the server reports RDMA" wait_for 20 on_rdma "$CLUSTER_ADDR"
	cluster_mount b
	try "so are reads" wait_for 20 moves_one_sided $((2 * MIB)) rewrite_and_read
	direct_fill source ${MIB}M >fio.log && cp source a/direct && sync a/direct
	try "direct reads at depth are right, over RDMA" wait_for 30 moves_one_sided 0 direct_verify b/direct --readonly
	try "they take the engine" direct_exceeds b reads_pipelined 1000
	try "long ones are one-sided" wait_for 30 moves_one_sided $((MIB - 1)) \
		fio --eta=never --name=f --filename=b/direct --readonly --rw=randread --bs=128k --direct=1 --ioengine=libaio --iodepth=8
	cluster_umount a
	cluster_mount a transport=tcp
	cluster_umount b
	stays_on_tcp "transport=tcp"
	cluster_end
	no_warnings
}

part_tls() {
	local -x T_TLS=1 CLAUDEFS_TLS
	cluster_start 1G
	cluster_mount a transport=rdma
	stays_on_tcp "TLS, transport=rdma on the client only"
	cluster_umount a
	cluster_stop
	sed -i 's/^\[server\]/&\ntransport = rdma/' claudefsd.conf
	cluster_restart
	cluster_mount a
	stays_on_tcp "TLS, transport=rdma on the server only"
	cluster_umount a
	cluster_mount a transport=rdma
	try "TLS, transport=rdma on both" wait_for 20 moves_one_sided $MIB write_file
	"$T_BIN/claudefs" cert revoke tls client >/dev/null && cp tls/ca.crl tls/server/
	kill -HUP "$(cluster_pid server)"
	try "revocation ends the links" wait_for 20 off_rdma "$CLUSTER_ADDR"
	cluster_kill9 a
	cluster_end
}

reports() { # MOUNT|SERVER REASON
	rmdir "$(mktemp -d -p a)" && "$T_BIN/claudefs" status --links "$1" | grep -q "^$2: "
}

part_memlock() {
	cluster_start 1G
	cluster_stop
	prlimit --memlock=$((1 << 20)):unlimited "${OBEY_MEMLOCK[@]}" "$T_BIN/claudefsd" \
		--config claudefsd.conf >claudefsd.log 2>&1 </dev/null &
	echo $! >server.pid
	wait_for "$T_START_SECONDS" cluster_up $! 0
	cluster_mount a
	stays_on_tcp "little locked memory"
	try "the mount reports memlock" wait_for 20 reports ./a memlock
	try "so does the server" reports "$CLUSTER_ADDR" memlock
	is "$(grep -c 'use TCP: memory cannot be registered' claudefsd.log)" 1 "which warns once"
	is "$(grep -c 'an RDMA connection broke' client-a.log)" 0 "no connection broke"
	prlimit --pid "$(cluster_pid server)" --memlock=unlimited
	try "RDMA starts when the limit is raised" wait_for 40 moves_one_sided $MIB write_file
	cluster_umount a

	mkdir limited
	cat >limited/claudefs <<-END
		#!/bin/sh
		exec prlimit --memlock=$((8 << 20)) ${OBEY_MEMLOCK[*]} "$T_BIN/claudefs" "\$@"
	END
	chmod +x limited/claudefs
	T_BIN=$PWD/limited cluster_mount a
	stays_on_tcp "a client with 8 MiB of locked memory"
	try "it reports memlock" reports ./a memlock
	cluster_end
}

run_server() { # NUMBER: the third is on the other host
	if [ "$1" != 3 ]; then server_start "$1" && return; fi
	nsenter --net=/run/netns/far "$T_BIN/claudefsd" --config 3.conf >>claudefsd3.log 2>&1 </dev/null &
	echo $! >server3.pid
}
start_server() { # NUMBER HOST
	SERVERS+=("$1")
	SERVER_SIZE=1G server_format "$1"
	cat >"$1.conf" <<-END
		[server]
		listen = $2:951$1
		state_dir = $T_DIR/state$1
		sched = off
		[cluster]
		members = 1@$RDMA_HOST:9511 2@$RDMA_HOST:9512 3@$RDMA_FAR:9513
		copies = 3
		[target.0]
		path = $T_DIR/$1.img
	END
	run_server "$1"
}
healthy() { "$T_BIN/claudefs" health "$RDMA_HOST:9511" >/dev/null 2>&1; }
far_has() { # USE TRANSPORT: of an incoming connection
	"$T_BIN/claudefs" status --links "$RDMA_FAR:9513" | grep -w "$1" | grep -qw "$2"
}
far_packets() { cat /sys/class/infiniband/rxe1/ports/1/hw_counters/rcvd_pkts; }
far_has_mib() { [ $((($(far_packets) - $1) / 256)) -ge "$2" ]; } # PACKETS MIB: since that count
verify_until() { while [ ! -e "$1" ]; do verify || return; done; }

part_cluster() {
	local CLUSTER_ADDR=$RDMA_HOST:9511,$RDMA_HOST:9512,$RDMA_FAR:9513 load
	local T_MOUNT_OPTS=bpf=off,passthrough=off,nolocal_reads
	servers_begin
	start_server 1 "$RDMA_HOST"
	start_server 2 "$RDMA_HOST"
	start_server 3 "$RDMA_FAR"
	try "three servers are healthy" wait_for 60 healthy
	try "they use RDMA between them" wait_for 10 far_has peer rdma
	cluster_mount a
	verify_until mended >fio.out 2>&1 &
	load=$!
	try "fio runs over RDMA" wait_for 15 far_has_mib "$(far_packets)" $MIB
	rdma_cut
	try "data is written all the same" write_file
	try "the servers use TCP between them" wait_for 10 far_has peer tcp
	rdma_mend
	try "RDMA returns under load" wait_for 40 far_has_mib "$(far_packets)" $MIB
	touch mended
	wait $load
	is $? 0 "fio saw no error" || diag "$(tail fio.out)"
	try "it returns between the servers too" wait_for 40 far_has peer rdma
	is "$(rdma_counter send_err)" 0 "the cut lost packets without failing a send"
	cp /mnt/data a/more # a backfill starts on TCP
	cluster_umount a

	servers_stop 3
	rm -r 3.img state3
	SERVER_SIZE=1G server_format 3
	run_server 3
	try "a replaced disk is filled one-sided" wait_for 20 far_has_mib "$(far_packets)" 4
	try "the cluster is healthy again" wait_for 60 healthy
	servers_stop 1
	cluster_mount b
	try "the data is intact" read_file
	cluster_umount b
	servers_stop 2 3
	cluster_end
}

# ---- a faulty fabric between a server and the mount "a" on the other host ----

far_mount() {
	local holder
	nsenter --net=/run/netns/far sleep infinity &
	holder=$!
	wait_for 20 test "/proc/$holder/ns/net" -ef /run/netns/far
	MOUNT_NETNS=$holder cluster_mount a bpf=off,passthrough=off
	kill $holder
}
# Writes new random data, and reads it back from the server.
round_trip() {
	head -c 2M /dev/urandom >"$1" && dd if="$1" of="a/$1" bs=1M conv=fsync,notrunc status=none &&
		dd if="a/$1" bs=1M iflag=direct status=none | cmp - "$1"
}
writer() { while [ ! -e stop ]; do round_trip "$1" && echo >>"$1.rounds" || return; done; }
start_writers() {
	local name
	writers=()
	for name in one two; do
		writer $name >>writers.out 2>&1 &
		writers+=($!)
	done
}
stop_writers() {
	touch stop
	wait "${writers[0]}" && wait "${writers[1]}"
	is $? 0 "the writers saw no error and no wrong byte" || diag "$(<writers.out)"
	diag "$(grep -h rdma: client-a.log)"
}
have_rounds() { [ "$(wc -l <one.rounds)" -ge 2 ] && [ "$(wc -l <two.rounds)" -ge 2 ]; }
writers_advance() { : >one.rounds && : >two.rounds && wait_for 60 have_rounds; }
# Trials alone would take far longer than the timeout to move this much.
carries_data() { wait_for 60 far_has_mib "$(far_packets)" 6; }
gives_reason() { "$T_BIN/claudefs" status --links ./a | grep -q "^$1: "; }
health_report() { "$T_BIN/claudefs" health "$CLUSTER_ADDR" | tr -s ' \n' ' '; }
names_link() { [[ $(health_report) = *"link from $RDMA_FAR uses TCP: $1"* ]]; }
names_no_link() {
	local report
	report=$("$T_BIN/claudefs" health "$CLUSTER_ADDR") && [[ $report != *RDMA* ]]
}
fallbacks() { grep -cE 'use TCP: an RDMA (transfer stalled|connection broke)' client-a.log; }

part_fabric_large() {
	local direction stalls=0
	cluster_start 2G
	rdma_drop_large to
	far_mount
	try "large packets are lost from the start: data is written" round_trip first
	try "the idle mount gives the reason" wait_for 20 gives_reason no_large
	try "health names the link" wait_for 20 names_link "a large RDMA transfer failed"
	start_writers
	try "the writers advance" writers_advance
	is "$(fallbacks)" 0 "no request has used the link"
	for direction in from to; do
		rdma_mend
		try "RDMA starts once the fabric works" carries_data
		try "health drops the link" wait_for 40 names_no_link
		rdma_drop_large $direction
		try "large packets $direction the client get lost: a later trial fails" \
			wait_for 40 gives_reason no_large
		try "the writers advance" writers_advance
		try "health names the link" wait_for 20 names_link "a large RDMA transfer failed"
		is "$(fallbacks)" $((++stalls)) "the mount has fallen back once"
	done
	stop_writers
	rdma_mend
	cluster_end
}

part_fabric_released() {
	if [ -z "${T_RELEASED_BIN-}" ]; then
		skip "the released commit is not in this checkout" "released clients and servers"
		return
	fi
	T_BIN=$T_RELEASED_BIN cluster_start 2G
	far_mount
	start_writers
	try "a released server is reached over RDMA" carries_data
	cluster_stop
	cluster_restart
	try "RDMA returns when the server is upgraded" carries_data
	stop_writers
	cluster_umount a

	rm stop client-a.log
	T_BIN=$T_RELEASED_BIN far_mount
	start_writers
	try "a released client uses RDMA" carries_data
	stop_writers
	is "$(fallbacks)" 0 "none of its links broke"
	cluster_end
}

flap() { # SECONDS: of a switch's port, so that the hosts only see every packet vanish
	local rule=(ingress protocol ip u32 match u32 0 0 action drop)
	tc filter add dev roce0 "${rule[@]}" && tc -n far filter add dev roce1 "${rule[@]}" &&
		sleep "$1" && rdma_mend
}

part_fabric_flaps() {
	local down_s
	cluster_start 2G
	far_mount
	start_writers
	try "the writers use RDMA" carries_data
	rdma_cut
	try "RoCE is cut: health names the link" wait_for 60 names_link "the peer does not answer"
	try "the writers advance" writers_advance
	is "$(fallbacks)" 1 "the mount has fallen back once"
	rdma_mend
	try "RDMA returns" carries_data
	for down_s in 0.3 4; do
		try "a switch's port is down for $down_s s" flap $down_s
		try "the writers advance" writers_advance
	done
	try "RDMA returns" carries_data
	# This comes last, because a failed send can stop soft-RoCE for good: see rdma_cut.
	for down_s in 0.2 1 4; do
		ip link set roce0 down && sleep $down_s && ip link set roce0 up
		try "the hosts' ports were down for $down_s s: the writers advance" writers_advance
	done
	diag "$(rdma resource show qp | grep GSI)"
	stop_writers
	cluster_end
}

head -c ${MIB}M /dev/urandom >data
for part; do
	begin "$part"
	"part_$part"
done
done_testing
