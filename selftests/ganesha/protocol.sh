#!/bin/bash
# The NFS-Ganesha FSAL, request by request: handles, verifiers, layouts and a data server's checks.
# Also its configuration errors. It has no network, so `make fsal` must have fetched Ganesha.
# lane: gate
# timeout: 400
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/ganesha.sh"

cluster_real || skip_all "the FSAL needs a server"
ganesha_need
LEASE_MS=3000
cluster_start
cluster_mount a
ganesha_start ds1 20491
ganesha_start ds2 20492
NFS_SQUASH=none NFS_DATA_SERVERS="127.0.0.1:20491, 127.0.0.1:20492" \
	NFS_CONFIG='LOG { COMPONENTS { FSAL_UP = DEBUG; } }' ganesha_start mds 20490
is "$(ss -Hltn | grep -oP '^(\S+\s+){3}\K\S+(?=:)' | tr -d '[]' | sed 's/^::ffff://' | sort -u)" 127.0.0.1 "the gateways listen on loopback only"
PYTHONPATH=$T_TOP/selftests/lib tap_from python3 -B "$T_TOP/selftests/ganesha/versions.py" 20490
PYTHONPATH=$T_TOP/selftests/lib tap_from python3 -B "$T_TOP/selftests/ganesha/protocol.py" "$GANESHA" "$CLUSTER_ADDR"

refused() { # DESCRIPTION REGEX [VARIABLE=VALUE...]
	local out
	out=$(env "${@:3}" "$GANESHA" start bad "${servers-$CLUSTER_ADDR}" "${port-20493}" 2>&1)
	like "$? $(wc -l <<<"$out") $out" "^1 1 nfs-ganesha: .*$2" "$1 is refused in one line"
}
cleanup "$GANESHA" stop "$T_DIR/bad"
port=20490 refused "a port in use" "port 20490 is in use"
servers=127.0.0.1:9 refused "a cluster that is down" "127.0.0.1:9"
for list in name 127.0.0.1:0 127.0.0.1:65536 '127.0.0.1,' 127.0.0.1,127.0.0.1:2049; do
	refused "Data_Servers = $list" Data_Servers NFS_DATA_SERVERS="$list"
done
refused "a missing directory" missing NFS_PATH=/missing
refused "a missing TLS directory" "$T_DIR/tls" NFS_TLS="$T_DIR/tls"
mkdir no-dir-chunk
sed "s/MDCACHE { Dir_Chunk = 0; }//; s|^top=.*|top=$T_TOP|" "$GANESHA" >no-dir-chunk/script
chmod +x no-dir-chunk/script
GANESHA=no-dir-chunk/script refused "Ganesha's directory cache" Dir_Chunk

for gateway in mds ds1 ds2; do ganesha_stop $gateway; done
cluster_end
done_testing
