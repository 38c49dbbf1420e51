# shellcheck shell=bash
# rdma_guest.sh - soft-RoCE on a dummy link inside the VM. Source it after vm_guest.sh.

RDMA_HOST=10.78.0.1

rdma_start() {
	guest_modules dummy rdma_rxe rdma_ucm &&
		ip link add roce0 mtu 9000 type dummy && ip addr add "$RDMA_HOST/24" dev roce0 &&
		ip link set roce0 up && rdma link add rxe0 type rxe netdev roce0
}
# TCP to a local address goes over loopback, and is affected by neither.
rdma_cut() { ip link set roce0 down; }
rdma_mend() { ip link set roce0 up; }

rdma_counter() { cat "/sys/class/infiniband/rxe0/ports/1/hw_counters/$1"; }
rdma_mark() {
	echo 0 >/sys/class/infiniband/rxe0/ports/1/hw_counters/lifespan
	rdma_packets=$(rdma_counter sent_pkts) rdma_sends=$(rdma_counter rdma_sends)
	# shellcheck disable=SC2034 # for the cases
	rdma_received=$(rdma_counter rdma_recvs)
	rdma_tcp=$(</sys/class/net/lo/statistics/tx_bytes)
}
# Since rdma_mark, in MiB. A packet holds at most 4 KiB. A SEND is one packet and its
# acknowledgement, so the other packets belong to READs and WRITEs.
rdma_one_sided_mib() {
	echo $((($(rdma_counter sent_pkts) - rdma_packets - 2 * ($(rdma_counter rdma_sends) - rdma_sends)) / 256))
}
rdma_tcp_mib() { echo $((($(</sys/class/net/lo/statistics/tx_bytes) - rdma_tcp) >> 20)); }
