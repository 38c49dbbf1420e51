#!/bin/bash
# An agent on a server needs no options, and `mirror status` shows the progress of the first copy.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/mirror.sh"

# Only the agent sees the file, in a mount namespace of its own.
on_server() { # COMMAND...
	# shellcheck disable=SC2016 # the inner shell expands it
	site_exec a env -u CLAUDEFS_TLS unshare -m sh -c \
		'mount -t overlay overlay -o "lowerdir=$0/etc:/etc" /etc && exec "$@"' "$T_DIR" "$@"
}
agent_on_server() (on_server claudefs-mirror --listen "${SITE_HOST[a]}" "$@")

T_TLS=1 CLUSTER_ADDR=127.0.0.1:9600
mirror_begin
site_stop agent-a
mkdir -p etc/claudefs
sed "s|^\[server\]|&\ntls = $T_DIR/site-a/tls/server|" site-a/claudefsd.conf >etc/claudefs/claudefsd.conf
fails "servers on the command line do not get the server's credentials" "TLS|tls" agent_on_server "$CLUSTER_ADDR"
fails "--tls overrides them" missing agent_on_server --tls "$T_DIR/missing"
site_spawn agent-a on_server claudefs-mirror --listen "${SITE_HOST[a]}"
site_await agent-a site_listens a 9530

claudefs volume create a/v
head -c 48M /dev/urandom >a/v/file && sync a/v/file
try "a slow mirror is added" mirror_pair v --bandwidth 1M
for site in a b; do
	try "site $site has an estimate" wait_for 60 mirror_has $site/v eta_seconds '^[1-9][0-9]*$'
	is "$(mirror_get $site/v round_total_bytes)" $((48 << 20)) "and the total"
	like "$(claudefs mirror status $site/v)" 'first copy: +[0-9.]+ MiB of 48.0 MiB \([0-9]+%\), about [0-9]+[ms].* left' "also as text"
done
claudefs mirror pause a/v
is "$(mirror_get a/v eta_seconds)" None "a paused mirror has no estimate"
claudefs mirror set a/v --bandwidth 1G && claudefs mirror resume a/v
try "the copy completes" claudefs mirror sync a/v
mirror_same a/v b/v "through the agent with the server's credentials"
is "$(mirror_get a/v round_total_bytes)" None "later rounds have no total"
site_stop agent-a # its namespace has copies of the mounts
mirror_end
