# shellcheck shell=bash
# mistakes.sh - servers with two disks, and what an operator does wrong with them. Source it after
# servers.sh, health.sh and nodes.sh. Server N has the targets N in N.img and N + 100 in N.data.

disk_format() { # PATH ID [UUID]
	rm -f "$1"
	"$T_BIN/claudefs" format --size 256M --cluster "${3-$SERVERS_UUID}" --target-id "$2" "$1" >format.log 2>&1 ||
		{ not_ok "format" "$(cat format.log)"; exit 1; }
}
disk_released() { # FILE: a killed server's ring may still have it, and its fcntl lock
	[ ! -f "$1" ] || timeout "$(slow 60)" python3 -ISc \
		'import fcntl, sys; fcntl.lockf(open(sys.argv[1]), fcntl.LOCK_SH)' "$1"
}
disk_copy() { disk_released "$1" && cp --sparse=always "$1" "$2"; }
configure() { # SERVER DISK...: keeps the rest of its configuration
	local i=0 disk
	sed -i '/^\[target/,$d' "$1.conf"
	for disk in "${@:2}"; do printf '[target.%s]\npath = %s\n' $((i++)) "$T_DIR/$disk"; done >>"$1.conf"
}
two_disks() { # SERVER CLUSTER-LINES [SERVER-LINES]: formats and configures it
	SERVERS+=("$1")
	disk_format "$1.img" "$1"
	disk_format "$1.data" $(($1 + 100))
	printf '[server]\nlisten = 127.0.0.1:951%s\nstate_dir = %s\nlease_ms = 2000\n%s\n[cluster]\n%s\n' \
		"$1" "$T_DIR/state$1" "${3-}" "$2" >"$1.conf"
	configure "$1" "$1.img" "$1.data"
}
save() { # NAME PATH...: of stopped servers
	mkdir "$1" && cp -a --sparse=always "${@:2}" "$1"
}
put_back() { # NAME PATH...
	local path
	for path in "${@:2}"; do rm -rf "$path" && cp -a --sparse=always "$1/$path" .; done
}
write_files() { # PREFIX: they are added to `sums`
	local i
	cluster_mount a
	for i in {1..16}; do head -c 200000 /dev/urandom >"a/$1$i"; done
	cluster_sync a
	nodes_sums a >sums
	cluster_umount a
}
refuses() { # SERVER REGEX WHAT: it exits with one line that matches
	local status=0
	timeout "$(slow 60)" "$T_BIN/claudefsd" --config "$1.conf" >refusal.log 2>&1 </dev/null || status=$?
	like "$status $(grep -v '^[0-9-]*T.* \(info\|warning\): ' refusal.log)" "^1 [^"$'\n'"]*$2[^"$'\n'"]*\$" "$3"
}
refuses_unchanged() { # SERVER REGEX WHAT: and has written to no disk
	local before
	before=$(stat -c '%n %y' ./*.img ./*.data)
	refuses "$@"
	is "$(stat -c '%n %y' ./*.img ./*.data)" "$before" "... and no disk is written"
}
says() { health "$1" | grep -Eq "$2"; } # SERVER REGEX
