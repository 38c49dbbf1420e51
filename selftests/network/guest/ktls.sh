#!/bin/bash
# ktls.sh: runs in the guest, with the tls module: the transport's unit tests, fio on three servers,
# and the TLS integration case.
. "$T_TOP/selftests/lib/vm_guest.sh"
guest_modules fuse tls && guest_scratch scratch /mnt && mkdir /mnt/t && cd /mnt/t || exit 1
export T_DIR=/mnt/t T_TLS=1 T_ISOLATED=net T_START_SECONDS=120
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"

counter() { awk -v name="$1" '$1 == name { print $2 }' /proc/net/tls_stat; }
passes() { # NAME COMMAND...
	local out
	if out=$("${@:2}" 2>&1); then ok "$1"; else not_ok "$1" "$(grep -v '^ok\| OK \]\| RUN ' <<<"$out" | tail -n 30)"; fi
}

ip link set lo up
for unit in net/test_link rpc/test_conn net/test_tcp; do
	passes $unit timeout "$(slow 200)" "$T_BIN/../selftests/unit/user/$unit"
done
try "the kernel replaced sending keys" test "$(counter TlsTxRekeyOk)" -gt 0
try "... and receiving keys" test "$(counter TlsRxRekeyOk)" -gt 0

SERVER_SIZE=1G
servers_begin
servers_three
cluster_mount a
passes "fio verifies on three servers" fio --name=verify --directory=a --size=8m --rw=randwrite \
	--bsrange=4k-1m --direct=1 --end_fsync=1 --verify=crc32c --verify_fatal=1 --verify_dump=0
try "the kernel encrypts" test "$(counter TlsCurrTxSw)" -ge 6
try "... and decrypts" test "$(counter TlsCurrRxSw)" -ge 6
cluster_umount a
servers_stop
cluster_end

mkdir integration && cd integration || exit 1
passes security/tls env -u CLAUDEFS_TLS T_TLS= T_DIR="$PWD" PATH="$T_BIN:$PATH" "$T_TOP/selftests/security/tls.sh"
done_testing
