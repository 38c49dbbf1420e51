# link.sh: with --rtt, the clients run in a second network namespace, behind tools/bench/wanlink.c.
# shellcheck shell=bash disable=SC2154,SC2034 # the variables are shared with measure.sh

client_address=$address
as_client=() # the prefix of a command that runs where the clients do

link_has_far_end() { [ "$(readlink "/proc/$1/ns/net")" != "$(readlink /proc/1/ns/net)" ]; } # PID

link_has_device() { "${as_client[@]}" ip link show wan0 >/dev/null 2>&1; }

link_start() { # MILLISECONDS
	local backend=link far
	start_daemon unshare --net sleep infinity
	far=$!
	wait_until 10 link_has_far_end $far || return
	client_address=198.51.100.2 as_client=(nsenter --net --target "$far")
	start_daemon "$bin/wanlink" --rtt "$1" /proc/1/ns/net "/proc/$far/ns/net"
	wait_until 10 link_has_device &&
		ip address add 198.51.100.1/24 dev wan0 && ip link set wan0 up || return
	"${as_client[@]}" ip -batch - <<-END || return
		link set lo up
		address add $client_address/24 dev wan0
		link set wan0 up
		route add $address dev wan0
	END
	run python3 "$here/tcp_rate.py" "$address" "$large_mib" "${as_client[@]}" &&
		note "clients are $1 ms away; one TCP stream to them carries $(<"$work/output") MiB/s"
}
