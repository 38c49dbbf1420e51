# volume_commands.sh: for the cases of the volume, quota, snapshot, clone, rm and trash commands.
# Source it after tap.sh and cluster.sh.
# shellcheck shell=bash

# A server, the mount a with nowsync, and the mount b. Other users can run the command.
commands_begin() {
	[ "$(id -u)" = 0 ] || skip_all "needs root"
	cluster_start 4G
	cluster_mount a nowsync
	cluster_mount b
	cd "$T_DIR" || exit 1
	chmod 755 .
	mkdir bin
	cp "$T_BIN/claudefs" bin/
	PATH=$T_DIR/bin:$PATH
}

commands_end() {
	cd "$T_DIR" || exit 1
	cluster_umount a
	cluster_umount b
	cluster_stop
	try "fsck finds nothing wrong" cluster_fsck
	cluster_end
	done_testing
}

as() { setpriv --reuid "$1" --regid "$1" --clear-groups "${@:2}"; } # UID COMMAND...

# PATTERN DESCRIPTION COMMAND...: the command fails with one line that matches.
refused() {
	local output status=0
	output=$("${@:3}" 2>&1) || status=$?
	like "$((status != 0)) $(wc -l <<<"$output") $output" "^1 1 .*$1" "$2"
}

# EXPRESSION: prints a Python expression over the JSON document j on stdin.
json() { json_print j "($1)"; }

# KEY DIR: one of the totals.
total() { claudefs du --json "$2" | json "j['usage'][0]['$1']"; }
freed() { [ "$(total pending_inodes "$1")" = 0 ]; }

# DIR: all that a copy of the tree must preserve.
describe() (
	cd "$1" || exit
	find . -type d -printf '%p %M %U:%G\n' -o -printf '%p %M %U:%G %n %s %T@ %l\n' | sort
	find . -type f -exec md5sum {} + | sort
)

# DIR: a small tree with every kind of file.
make_tree() {
	mkdir -p "$1"/{sub/deep,empty}
	echo small >"$1/small"
	head -c 300000 /dev/urandom >"$1/sub/big"
	ln "$1/sub/big" "$1/sub/deep/link"
	echo odd >"$1/"$'new\nline\xff'
	ln -s ../small "$1/sub/symlink"
	mkfifo "$1/fifo"
	chmod 750 "$1/sub/deep"
}
