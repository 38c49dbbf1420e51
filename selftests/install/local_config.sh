#!/bin/bash
# Administrative commands take the address and the credentials from the server's configuration.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"

[ "$T_ISOLATED" = net ] || skip_all "no network namespace"
T_TLS=''
unset CLAUDEFS_TLS
servers_begin
mkdir upper work
mount -t tmpfs upper upper && mkdir upper/{files,work} || exit
mount -t overlay -o "lowerdir=/etc,upperdir=$T_DIR/upper/files,workdir=$T_DIR/upper/work" overlay /etc ||
	skip_all "no overlay file system"
rm -rf /etc/claudefs
start() { cp "$2" "$1.conf" && SERVERS+=("$1") && server_start "$1"; }

like "$(claudefs status 2>&1)" "127.0.0.1:9510: Connection refused" "without a file, the default address"
claudefs cluster init --listen 127.0.0.1:9511 --state-dir state1 --size 256M 1.img >init.log
start 1 /etc/claudefs/claudefsd.conf
try "health needs no arguments" wait_for 30 claudefs health
for command in status 'member ls' 'node ls' 'target ls' 'client ls' 'top --once' 'cluster finalize'; do
	# shellcheck disable=SC2086 # several words
	try "nor does $command" claudefs $command
done
try "a given address that requires TLS gets the local credentials" claudefs status 127.0.0.1:9511
like "$(CLAUDEFS_TLS='' claudefs status 2>&1)" "speaks only TLS" "CLAUDEFS_TLS overrides them"
try "and --config overrides that" env CLAUDEFS_TLS=/absent claudefs node ls --config 1.conf
like "$(claudefs node ls --config absent.conf 2>&1)" "^claudefs node: .*absent.conf" "a missing file is an error"

claudefs cluster init --listen 127.0.0.1:9510 --no-tls --config work/conf --state-dir state2 --size 256M 2.img >init.log
start 2 work/conf
try "a plaintext server is still asked in plaintext" wait_for 30 claudefs health 127.0.0.1:9510
like "$(claudefs node ls)" "127.0.0.1:9510" "a server on the default address stays the default"
like "$(claudefs node ls --config 1.conf)" "127.0.0.1:9511" "unless --config is given"
servers_stop
like "$(claudefs fsck)" ": 0 errors" "fsck finds the default configuration"
cluster_end
done_testing
