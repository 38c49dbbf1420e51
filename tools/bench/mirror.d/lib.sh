# lib.sh: what the parts of the benchmark `mirror` share. They mirror a/NAME to b/NAME.
# shellcheck shell=bash
. "$T_TOP/tools/bench/volumes.d/lib.sh"
. "$T_TOP/selftests/lib/mirror.sh"

# The mounts have nowsync, which favours rsync. The TCP windows are large enough for the link.
sites_start() { # MIB of data
	SITE_SIZE=([a]=$((4096 + 2 * $1))M [b]=$((4096 + 2 * $1))M) SITE_MOUNT_OPTS=nowsync
	SITE_SYSCTL=(net.ipv4.tcp_{r,w}mem="4096 131072 33554432")
	mirror_begin --rtt "$RTT_MS" --rate "$MBITS"
}

serve() { # PORT COMMAND...: at site b
	site_spawn "$2" site_exec b "${@:2}"
	cleanup stop_pid $!
	site_await "$2" site_listens b "$1"
}

rsync_start() {
	printf '[b]\npath = %s\nread only = no\nuid = 0\ngid = 0\n' "$T_DIR/b" >rsyncd.conf
	serve 873 rsync --daemon --no-detach --address "${SITE_HOST[b]}" --config rsyncd.conf \
		--log-file "$T_DIR/rsyncd.log"
}
rsync_copy() { # FROM TO: until it is durable
	site_in a rsync -a --delete --numeric-ids "a/$1/" "rsync://${SITE_HOST[b]}/b/$2/" && claudefs sync b
}

large_files() { # DIR MIB
	mkdir -p "$1" && head -c "$2M" /dev/urandom | split -b 64M - "$1/" && claudefs sync a
}

first_copy() { mirror_pair "$1" --interval 1d && claudefs mirror sync "a/$1"; } # NAME

same_totals() { # DIR DIR
	is "$(total files "$2") $(total bytes "$2")" "$(total files "$1") $(total bytes "$1")" "$2 is complete"
}

sites_stop() {
	mirror_stop
	finish
}
