# moosefs.sh: MooseFS with one master, one chunk server and one copy of each chunk.
# Its programs default to nice level -19; here they run at 0, like all others.
# shellcheck shell=bash disable=SC2154 # measure.sh sets the variables

moosefs_listens() { [ -n "$(ss -Hltn "sport = $1")" ]; } # PORT

moosefs_configure() { # PROGRAM SETTING...
	mkdir -p "$state/$1"
	printf '%s\n' 'WORKING_USER = root' 'WORKING_GROUP = root' 'NICE_LEVEL = 0' \
		"DATA_PATH = $state/$1" "${@:2}" >"$state/$1.cfg"
}

moosefs_start() {
	local chunk_port=9420 client_port=9421 version
	moosefs_configure master "EXPORTS_FILENAME = $state/exports" \
		'TOPOLOGY_FILENAME = /dev/null' \
		"MATOCS_LISTEN_PORT = $chunk_port" "MATOCL_LISTEN_PORT = $client_port"
	moosefs_configure chunkserver "HDD_CONF_FILENAME = $state/disks" "MASTER_HOST = $address"
	echo "$client_address / rw,alldirs,admin,maproot=0" >"$state/exports"
	echo "$state/data" >"$state/disks"
	printf 'MFSM NEW' >"$state/master/metadata.mfs" # an empty file system
	start_daemon mfsmaster -f -c "$state/master.cfg" start
	wait_until 60 moosefs_listens $chunk_port && wait_until 60 moosefs_listens $client_port ||
		return
	start_daemon mfschunkserver -f -c "$state/chunkserver.cfg" start
	version=$(mfsmaster -v | grep -o '[0-9][0-9.]*' | head -n 1)
	note "MooseFS $version does not make its changes durable"
}

moosefs_mount() { start_client mfsmount -f -H "$address" -o mfsnice=0 "$mnt"; }

moosefs_prepare() {
	run "${as_client[@]}" mfssetgoal 1 "$mnt" &&
		run "${as_client[@]}" mfssettrashtime 0 "$mnt" || return
	# This write waits until the chunk server has registered.
	run dd if=/dev/zero of="$mnt/first-write" count=1 conv=fsync status=none
}
