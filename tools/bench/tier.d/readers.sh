#!/bin/bash
# readers.sh: many readers of evicted files, on three metadata servers and three storage nodes.
. "$T_TOP/tools/bench/tier.d/lib.sh"

readers=$(sized 256 24) bytes=$(($(sized 8 1) << 20))

# Each server reaches the store through a proxy of its own, which counts its requests.
on_proxy() { s3_dir=$T_DIR/proxy$1 S3_ENDPOINT=${endpoints[$1]} "${@:2}"; } # SERVER COMMAND...
start_proxy() { # SERVER
	local dir=$T_DIR/proxy$1
	mkdir "$dir"
	python3 -B "$T_TOP/selftests/lib/s3_proxy.py" "$dir" "${S3_DIRECT##*:}" &
	cleanup stop_pid $!
	wait_for 20 test -s "$dir/ports" || exit 1
	endpoints[$1]=http://127.0.0.1:$(cut -d' ' -f1 "$dir/ports")
	on_proxy "$1" add_latency
}

endpoints=()
servers_begin
CLUSTER_ADDR=127.0.0.1:9511,127.0.0.1:9512,127.0.0.1:9513
for i in 1 2 3 4 5 6; do
	start_proxy $i
	section=$(on_proxy $i tier_section "${defaults[@]}")
	if ((i <= 3)); then
		server_make $i "members = 1@127.0.0.1:9511 2@127.0.0.1:9512 3@127.0.0.1:9513"$'\n'"copies = 2$section"
	else
		server_make $i "join = $CLUSTER_ADDR$section" "role = storage"
	fi
done
for i in 4 5 6; do wait_for 60 node add 127.0.0.1:951$i || exit 1; done
wait_for 120 nodes_settled || exit 1
cluster_mount a
workload write a/set "$readers" "$bytes" || exit 1
evict_all

for i in "${SERVERS[@]}"; do on_proxy "$i" s3_count_reset; done
start=$SECONDS
errors=$(workload read a/set "$readers" "$bytes" "$readers") || exit 1
fetched=0 gets=0 most=0
for i in "${SERVERS[@]}"; do
	own=$(on_proxy "$i" s3_requests GET /blobs/)
	gets=$((gets + own)) most=$((own > most ? own : most))
	fetched=$((fetched + $(on_proxy "$i" s3_bytes GET /blobs/)))
done
row "$readers readers of $((bytes >> 20)) MiB each in $((SECONDS - start)) s, six servers: errors" "$errors" 1 '<=' 0
row "  $((fetched >> 20)) MiB fetched: to the data" "$fetched" $((readers * bytes)) '<=' 1.2
row "  the busiest server makes $most of $gets GETs: to a third" $((3 * most)) "$gets" '<=' 1
cluster_umount a
servers_stop
finish
