# shellcheck shell=bash
# rdma_guest.sh - soft-RoCE on a dummy link inside the VM. Source it after vm_guest.sh.

RDMA_HOST=10.78.0.1

rdma_start() {
	guest_modules dummy rdma_rxe rdma_ucm &&
		ip link add roce0 mtu 9000 type dummy && ip addr add "$RDMA_HOST/24" dev roce0 &&
		ip link set roce0 up && rdma link add rxe0 type rxe netdev roce0 &&
		ip rule add pref 10 table local && ip rule del pref 0
}
# Drops RoCE, which is UDP, without telling either end. TCP is not affected.
rdma_cut() { ip rule add pref 5 ipproto udp blackhole; }
rdma_mend() { ip rule del pref 5; }

rdma_counter() { cat "/sys/class/infiniband/rxe0/ports/1/hw_counters/$1"; }
rdma_mark() {
	echo 0 >/sys/class/infiniband/rxe0/ports/1/hw_counters/lifespan
	rdma_packets=$(rdma_counter sent_pkts) rdma_sends=$(rdma_counter rdma_sends)
	rdma_tcp=$(</sys/class/net/lo/statistics/tx_bytes)
}
# Since rdma_mark, in MiB. A packet holds at most 4 KiB. A SEND is one packet and its
# acknowledgement, so the other packets belong to READs and WRITEs.
rdma_one_sided_mib() {
	echo $((($(rdma_counter sent_pkts) - rdma_packets - 2 * ($(rdma_counter rdma_sends) - rdma_sends)) / 256))
}
rdma_tcp_mib() { echo $((($(</sys/class/net/lo/statistics/tx_bytes) - rdma_tcp) >> 20)); }
