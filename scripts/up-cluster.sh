# up-cluster.sh: the servers of `make up NODES=n`, for up.sh. Server N keeps its files in $UP/nodeN
# and listens on $PORT + N - 1.
# shellcheck shell=bash

stored_size() { # DIR: prints nothing if it has no data yet
	if [ -e "$1/cluster" ]; then
		cut -d' ' -f1 "$1/cluster"
	elif [ -e "$1/store.img" ]; then
		echo 1
	fi
}

# Each number of servers has a file system of its own. The first is in $UP_TOP, and the others are
# below it. The link "current" names the one in use.
cluster_switch() { # DIR
	local before
	before=$(stored_size "$UP")
	stop_everything
	mkdir -p "$1"
	ln -sfnr "$1" "$UP_TOP/current"
	[ -z "$before" ] || echo "NODES=$NODES has its own files;" \
		"make up NODES=$before brings back the previous ones" >&2
	UP=$UP_TOP NODES=$NODES exec scripts/up.sh
}

# Sets NODES, which defaults to its previous value.
cluster_size() {
	local first dir=$UP_TOP
	first=$(stored_size "$UP_TOP")
	: "${NODES:=$(stored_size "$UP")}" "${NODES:=${first:-1}}"
	[[ $NODES = [13-7] ]] || die "NODES=$NODES: must be 1, or 3 to 7"
	[ "$NODES" = "${first:-$NODES}" ] || dir=$(realpath -m "$UP_TOP/cluster-of-$NODES")
	[ "$dir" = "$UP" ] || cluster_switch "$dir"
}

cluster_configure() { # NODE UUID MEMBERS
	local dir=$UP/node$1
	mkdir -p "$dir/state"
	format_store "$dir/store.img" --cluster "$2" --target-id "$1"
	cat >"$dir/claudefsd.conf" <<-END
		[server]
		listen = 127.0.0.1:$((PORT + $1 - 1))
		state_dir = $dir/state
		pid_file = $dir/claudefsd.pid
		log_file = $dir/claudefsd.log
		$(tls_key "server$1")

		[cluster]
		members =$3

		[target.0]
		path = $dir/store.img
		$(s3_section)
	END
}

# Starts those that are not running, all at once because they wait for each other. Sets $servers.
cluster_up() {
	local uuid node members='' stopped=() starts=()
	[ -e "$UP/cluster" ] || echo "$NODES $(</proc/sys/kernel/random/uuid) $PORT" >"$UP/cluster.new"
	read -r _ uuid PORT < <(cat "$UP/cluster" 2>/dev/null || cat "$UP/cluster.new")
	servers=
	for ((node = 1; node <= NODES; node++)); do
		members+=" $node@127.0.0.1:$((PORT + node - 1))"
		servers+=${servers:+,}127.0.0.1:$((PORT + node - 1))
		server_pid "$UP/node$node" >/dev/null || stopped+=("$node")
	done
	for node in "${stopped[@]}"; do PORT=$((PORT + node - 1)) need_port; done
	[ -e "$UP/cluster" ] || mv "$UP/cluster.new" "$UP/cluster"
	for node in "${stopped[@]}"; do cluster_configure "$node" "$uuid" "$members"; done
	for node in "${stopped[@]}"; do
		start_server "$UP/node$node" &
		starts+=($!)
	done
	for node in "${starts[@]}"; do wait "$node" || exit; done
	# shellcheck disable=SC2034 # up.sh says "already up" if it is set
	if [ ${#stopped[@]} = 0 ]; then server=running; else server=; fi
}
