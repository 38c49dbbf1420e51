#!/bin/bash
# s3-server.sh start DIR [PORT] | stop DIR | install
#
# Runs an S3 server for tests and trials on 127.0.0.1: Debian's radosgw, one monitor and one OSD.
# The first start installs the packages, chooses free ports and creates a user and a bucket. Later
# starts keep the ports and the data. DIR/env exports AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY,
# S3_ENDPOINT, S3_BUCKET and S3_REGION. Ceph's own ports accept any local user.
#
# Read at the first start:
#   S3_SIZE_GIB  capacity, in a sparse file (32)
#   S3_TLS=1     also serves HTTPS, and exports S3_TLS_ENDPOINT and S3_CA_FILE
# Read at every start:
#   S3_STS=1     issues session tokens. radosgw then reports any wrong key as AccessDenied.
set -euo pipefail
export LC_ALL=C no_proxy=127.0.0.1
bucket=claudefs region=us-east-1
daemons=(radosgw ceph-osd ceph-mon) # in the order of stopping
timeout_s=$((120 * ${T_SLOW:-1}))

say() { echo "s3-server: $*" >&2; }
die() { say "$@"; exit 1; }
usage() { echo "usage: scripts/s3-server.sh start DIR [PORT] | stop DIR | install" >&2; exit 2; }

install() {
	local program missing=()
	for program in "${daemons[@]}" curl openssl python3; do
		command -v "$program" >/dev/null || missing+=("$program")
	done
	command -v ss >/dev/null || missing+=(iproute2)
	# shellcheck source=scripts/packages.sh
	. "$(dirname "$0")/packages.sh"
	install_without_services "${missing[@]}"
}

run() { # COMMAND...: its output goes to the log
	timeout "$timeout_s" "$@" >>"$dir/setup.log" 2>&1 </dev/null ||
		die "$1 failed: see $dir/setup.log"
}

pid_of() { # DAEMON: fails unless it runs. A stale file may name another process.
	local pid
	pid=$(cat "$dir/$1.pid" 2>/dev/null) && grep -qzxF "$CEPH_CONF" "/proc/$pid/cmdline" 2>/dev/null &&
		echo "$pid"
}

launch() { # DAEMON ARGUMENT...
	pid_of "$1" >/dev/null && return
	setsid "$@" -f -c "$CEPH_CONF" >>"$dir/$1.log" 2>&1 </dev/null 9>&- &
	echo $! >"$dir/$1.pid"
}

stop() {
	local daemon pid end
	for daemon in "${daemons[@]}"; do
		if pid=$(pid_of "$daemon"); then
			end=$((SECONDS + 20))
			kill -TERM "$pid" 2>/dev/null || true
			while grep -qs '^State:.[^Z]' "/proc/$pid/task/"*/status; do
				[ "$SECONDS" -lt "$end" ] || kill -KILL "$pid" 2>/dev/null || true
				[ "$SECONDS" -lt $((end + timeout_s)) ] || die "$daemon ($pid) does not end"
				sleep 0.1
			done
		fi
		rm -f "$dir/$daemon.pid"
	done
}

free_ports() { # prints three
	python3 -c 'import socket
print(*(s.getsockname()[1] for s in [socket.create_server(("127.0.0.1", 0)) for _ in range(3)]))'
}

make_certificate() {
	local new=(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 3650)
	run "${new[@]}" -subj '/CN=S3 test CA' -keyout "$dir/ca.key" -out "$dir/ca.pem"
	run "${new[@]}" -subj /CN=localhost -CA "$dir/ca.pem" -CAkey "$dir/ca.key" \
		-addext "subjectAltName=IP:127.0.0.1,DNS:localhost,DNS:$bucket.localhost" \
		-addext basicConstraints=CA:FALSE -keyout "$dir/server.key" -out "$dir/server.pem"
}

configure() { # FSID MONITOR_PORT FRONTEND
	cat >"$CEPH_CONF" <<-EOF
		[global]
		fsid = $1
		mon_host = v2:127.0.0.1:$2
		public_addr = 127.0.0.1
		cluster_addr = 127.0.0.1
		ms_bind_msgr1 = false
		auth_cluster_required = none
		auth_service_required = none
		auth_client_required = none
		keyring = /dev/null
		run_dir = $dir/ceph
		crash_dir = $dir/ceph
		admin_socket = ""
		log_file = $dir/ceph.log
		mon_cluster_log_to_file = false
		mon_data = $dir/ceph/mon
		mon_data_avail_crit = 1
		paxos_propose_interval = 0.05
		osd_data = $dir/ceph/osd
		osd_memory_target = 1G
		osd_pool_default_size = 1
		osd_pool_default_pg_num = 4
		osd_pool_default_pg_autoscale_mode = off
		osd_crush_chooseleaf_type = 0
		bluestore_block_size = ${S3_SIZE_GIB:-32}G
		rgw_data = $dir/ceph
		rgw_frontends = beast tcp_nodelay=1 $3
		rgw_dns_name = localhost
		rgw_thread_pool_size = 64
		rgw_sts_key = $(openssl rand -hex 8)
		# The space of deleted objects returns within a minute.
		rgw_gc_obj_min_wait = 30
		rgw_gc_processor_period = 30
		rgw_gc_processor_max_time = 30
		debug_rgw = 0
	EOF
}

create() { # [PORT]: writes DIR/env.new, which becomes DIR/env once the bucket exists
	local fsid osd_uuid port tls_port mon_port frontend
	read -r port tls_port mon_port < <(free_ports)
	port=${1:-$port} frontend="endpoint=127.0.0.1:$port"
	fsid=$(</proc/sys/kernel/random/uuid) osd_uuid=$(</proc/sys/kernel/random/uuid)
	rm -rf "$dir/ceph"
	mkdir -p "$dir/ceph/osd"
	printf 'export %s=%q\n' AWS_ACCESS_KEY_ID "$(openssl rand -hex 10)" \
		AWS_SECRET_ACCESS_KEY "$(openssl rand -hex 20)" S3_ENDPOINT "http://127.0.0.1:$port" \
		S3_BUCKET $bucket S3_REGION $region >"$dir/env.new"
	if [ "${S3_TLS:-0}" != 0 ]; then
		make_certificate
		frontend+=" ssl_endpoint=127.0.0.1:$tls_port ssl_certificate=$dir/server.pem"
		frontend+=" ssl_private_key=$dir/server.key"
		printf 'export %s=%q\n' S3_TLS_ENDPOINT "https://localhost:$tls_port" \
			S3_CA_FILE "$dir/ca.pem" >>"$dir/env.new"
	fi
	configure "$fsid" "$mon_port" "$frontend"
	run monmaptool --create --fsid "$fsid" --addv a "v2:127.0.0.1:$mon_port" "$dir/ceph/monmap"
	run ceph-mon -i a --mkfs --monmap "$dir/ceph/monmap"
	launch ceph-mon -i a
	run ceph osd new "$osd_uuid"
	run ceph-osd -i 0 --mkfs --osd-uuid "$osd_uuid"
}

bucket_request() { # CURL_ARGUMENT...
	curl -q -fsS --max-time 30 -o /dev/null --aws-sigv4 "aws:amz:$region:s3" \
		-K <(echo "user = $AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY") \
		-H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "$@" "$S3_ENDPOINT/$bucket"
}

await() { # COMMAND...
	local daemon end=$((SECONDS + timeout_s))
	until "$@" >>"$dir/setup.log" 2>&1; do
		sleep 0.2
		for daemon in "${daemons[@]}"; do
			pid_of "$daemon" >/dev/null || die "$daemon ended: see $dir/$daemon.log and ceph.log"
		done
		[ "$SECONDS" -lt "$end" ] || die "no answer from $S3_ENDPOINT: see $dir/ceph.log"
	done
}

# Without this, the readiness check would talk to whatever has taken the port.
listening() { ss -Hltnp "sport = :${S3_ENDPOINT##*:}" | grep -q "pid=$(pid_of radosgw),"; }

start() { # [PORT]
	local env=$dir/env
	trap stop EXIT
	if [ ! -e "$env" ]; then
		stop
		create "$@"
		env+=.new
	fi
	# shellcheck source=/dev/null
	. "$env"
	launch ceph-mon -i a
	launch ceph-osd -i 0
	if [ "$env" != "$dir/env" ]; then
		run radosgw-admin user create --uid test --display-name test \
			--access-key "$AWS_ACCESS_KEY_ID" --secret-key "$AWS_SECRET_ACCESS_KEY"
	fi
	# The default connection mode needs authentication.
	launch radosgw --ms-mon-client-mode=crc "--rgw-s3-auth-use-sts=${S3_STS:-0}"
	await listening
	if [ "$env" != "$dir/env" ]; then
		await bucket_request -X PUT
		mv "$env" "$dir/env"
	fi
	await bucket_request --head
	trap - EXIT
	say "bucket $bucket at $S3_ENDPOINT; credentials in $dir/env"
}

case ${1-}:$# in
install:1) install; exit ;;
start:2 | start:3 | stop:2) ;;
*) usage ;;
esac
dir=$(realpath -m -- "$2")
export CEPH_CONF=$dir/ceph.conf
if [ "$1" = stop ]; then
	[ -e "$CEPH_CONF" ] || exit 0
else
	[[ $dir =~ ^[A-Za-z0-9_./@+-]+$ ]] || die "Ceph needs a directory named with letters, digits and _./@+-"
	[[ ${3-1} =~ ^[1-9][0-9]{0,4}$ && ${3-1} -le 65535 ]] || die "the port must be 1 to 65535"
	[[ ${S3_SIZE_GIB:-1} =~ ^[1-9][0-9]{0,5}$ ]] || die "S3_SIZE_GIB must be a number"
	[ -e "$CEPH_CONF" ] || [ -z "$(ls -A "$dir" 2>/dev/null)" ] || die "$dir holds other files"
	if [ $# = 3 ] && [ -e "$dir/env" ] && ! grep -q "S3_ENDPOINT=.*:$3\$" "$dir/env"; then
		die "$dir was created with another port"
	fi
	install
	umask 077
	mkdir -p "$dir"
	touch "$CEPH_CONF"
fi
exec 9>"$dir/lock"
flock -w "$timeout_s" 9 || die "another s3-server.sh is working on $dir"
if [ "$1" = stop ]; then stop; else start "${@:3}"; fi
