#!/bin/bash
# At format level 4, each command that needs level 5 names that level, and changes nothing. Each works
# on every shard as soon as `cluster finalize` has returned.
# lane: long
# parallel: yes
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"
# shellcheck source=selftests/lib/cluster.sh
. "$T_TOP/selftests/lib/cluster.sh"
# shellcheck source=selftests/lib/volume_commands.sh
. "$T_TOP/selftests/lib/volume_commands.sh"

needs_level_5() { refused "format level 5.*claudefs cluster finalize" "$*" claudefs "$@"; }
state() {
	find b -printf '%p\n' | sort
	claudefs volume ls b
	claudefs mirror ls b | wc -l
	claudefs quota get b/above
}
mount_writer() { claudefs mount -o writer=one,writer_token=1 "$CLUSTER_ADDR:/v1" writer; }

# PORT: passes one connection to the server, which is enough to list the nodes.
relay_once() {
	exec python3 - "$1" "${CLUSTER_ADDR#*:}" <<-'END'
		import select, socket, sys
		with socket.create_server(("127.0.0.1", int(sys.argv[1]))) as listener:
		    open("listening", "w").close()
		    client = listener.accept()[0]
		server = socket.create_connection(("127.0.0.1", int(sys.argv[2])))
		other = {client: server, server: client}
		while data := (ready := select.select(other, [], [])[0][0]).recv(65536):
		    other[ready].sendall(data)
	END
}

T_BIN=$T_PROGS/../level_4 commands_begin
cluster_stop
cluster_restart
try "a shard is added" claudefs shard add "$CLUSTER_ADDR"
mkdir writer b/{above,limited,homes,no-homes}
for path in v1 above/v1; do claudefs volume create --shard 1 b/$path; done
claudefs quota set b/limited --bytes 1G >/dev/null
claudefs volume auto b/homes
claudefs volume auto b/no-homes
mkdir b/homes/ann
claudefs mirror add b/replica --replica --address 127.0.0.1 >token

commands=(
	'volume nowsync b/v1'
	'volume pack b/v1'
	'volume auto --depth 2 b/v1'
	'volume create --shard 1 b/limited/v1'
	'quota set --bytes 1G b/above'
	'mirror add --to token b/homes'
)
before=$(state)
for command in "${commands[@]}" 'mirror add --to token b/no-homes'; do
	read -ra words <<<"$command"
	needs_level_5 "${words[@]}"
done
needs_level_5 cluster enable encryption "$CLUSTER_ADDR"
refused "format level 5.*claudefs cluster finalize" "the mount option writer" mount_writer
is "$(state)" "$before" "the refusals have changed nothing"

claudefs volume create b/no-homes
try "a volume that has no homes yet gets an ordinary mirror" \
	eval 'claudefs mirror add --to token b/no-homes 2>warning'
like "$(cat warning)" "warning.*format level 5" "with a warning"
claudefs mirror remove --force b/no-homes

relay_once 9511 &
cleanup stop_pid $!
wait_for 30 test -e listening
refused "may still take effect" "finalize warns if its server vanishes" \
	claudefs cluster finalize 127.0.0.1:9511
try "the cluster is finalized" claudefs cluster finalize "$CLUSTER_ADDR"
for command in "${commands[@]}"; do
	read -ra words <<<"$command"
	try "$command" claudefs "${words[@]}"
done
commands_end
