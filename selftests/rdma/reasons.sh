#!/bin/bash
# Where RDMA is not available, status says why, and transport=rdma logs that once.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/netns.sh"

[ ! -e /dev/infiniband/rdma_cm ] || skip_all "this machine has rdma_cm"
reasons='*sorted({l["no_rdma"]["reason"] for l in s["links"] if l["use"] in ("control", "data")})'
of_mount() { CLUSTER_ADDR=./$1 cluster_status "$2"; }
warnings() { grep -c "rdma: connections $2 use TCP: .*modprobe rdma_ucm" "$1"; }

netns_begin
netns_three
for transport in tcp auto rdma; do
	cluster_mount $transport transport=$transport
	dd if=/dev/zero of=$transport/file bs=1M count=32 conv=fsync status=none
done
is "$(of_mount tcp "$reasons")" transport_tcp "transport=tcp is a reason"
is "$(of_mount auto "$reasons")" no_module "so is a missing module"
is "$(of_mount rdma "$reasons")" no_module "also with transport=rdma"
is "$(of_mount rdma '*{l["no_rdma"]["reason"] for l in s["links"] if l["use"] == "callback"}')" use \
	"the callback connection never tries"
is "$(server_status 1 "$reasons")" no_module "a server gives its own reason"
table=$(claudefs status --links ./rdma)
like "$table" "data .* tcp +plaintext +no_module" "--links has the reason"
is "$(grep -c '^no_module: .*modprobe rdma_ucm' <<<"$table")" 1 "and explains it once"
lacks "nothing is logged unless it was asked for" rdma: cat client-{tcp,auto}.log claudefsd?.log
is "$(warnings client-rdma.log "to $NETNS_NET.1")" 1 "a mount that asked warns once for each server"
for transport in tcp auto rdma; do cluster_umount $transport; done

servers_stop 1
sed -i '/^\[server]/a transport = rdma' 1.conf
server_start 1
try "a server with transport = rdma starts" wait_for 60 servers_up
is "$(warnings claudefsd1.log "from any host")" 1 "and warns once"
servers_stop
cluster_end
done_testing
