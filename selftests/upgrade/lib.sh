# lib.sh: what the upgrade cases share. Sourced after cluster.sh.
# shellcheck shell=bash
#
#   upgrade_begin               builds a release from git history: the first, or the one in UPGRADE_FROM,
#                               which may be `previous`.
#                               A variable such as RELEASE_0_3_BIN can name its programs instead.
#                               $release_level is the format level of what it stores
#   released COMMAND...         runs COMMAND with the released programs as $T_BIN
#   upgrade_write stop|kill     writes every kind of data through the released mount `old`, and
#                               starts a load that a kill interrupts
#   upgrade_verify MOUNT WHAT   results: MOUNT shows all of it
#   upgrade_check stop|kill     results: with the current servers running, clients see all of it, and
#                               are coherent with each other
#   is_previous                 whether the release may run beside this one
#   compatible COMMAND...       runs COMMAND with the released programs if so, else with the current ones
. "$T_TOP/scripts/release.sh"
. "$T_TOP/selftests/lib/failures/load.sh"
declare -gA release_levels=([0.1a]=1 [0.1b]=1 [0.2]=2 [0.3]=3 [0.4]=4 [0.5]=5)
release_name=${UPGRADE_FROM:-0.1a} release_name=${release_name/previous/$PREVIOUS_RELEASE}
RELEASE=${RELEASES[$release_name]:?no such release} release_level=${release_levels[$release_name]}
release_prebuilt=RELEASE_${release_name/./_}_BIN release_prebuilt=${!release_prebuilt-}
release_ldflags=-Lbuild/deps/lib release_targets=(bin/claudefs bin/claudefsd)
[ "$release_level" = 1 ] || release_targets+=(bin/claudefs-mirror bin/wanlink lib/libclaudefs.so.1)
((release_level < 3)) || release_targets+=(bin/claudefs-csi)
release_tree=${T_BIN%/release/bin}/released-${RELEASE:0:7}
release_bin=${release_prebuilt:-$release_tree/build/release/bin}

release_build() ( # against this build's libraries, so that nothing is downloaded
	mkdir -p "$release_tree/build" && cd "$release_tree" || exit 1
	exec 9<. && flock -w 900 9 || exit 1
	git -C "$T_TOP" archive "$RELEASE" | tar -x || exit 1
	[ -z "$release_prebuilt" ] || exit 0
	ln -sfn "$T_TOP/build/deps" build/deps
	env -u MAKEFLAGS -u MAKELEVEL make -s -o build/deps/deps.mk B=build VARIANT=release \
		CC="${GCC:-gcc}" CFLAGS=-fzero-init-padding-bits=all LDFLAGS="$release_ldflags" \
		"${release_targets[@]/#/build/release/}"
)

upgrade_begin() {
	cluster_real || skip_all "this needs real servers"
	release_in_history "$T_TOP" || skip_all "the released commit is not in this checkout"
	try "commit ${RELEASE:0:7} builds" release_build || exit 1
}

released() { T_BIN=$release_bin "$@"; }
is_previous() { [ "$release_name" = "$PREVIOUS_RELEASE" ]; }
compatible() { if is_previous; then released "$@"; else "$@"; fi; }
cfs() { "$T_BIN/claudefs" "$@" 2>&1 </dev/null; }
format_level() { CLUSTER_ADDR=${CLUSTER_ADDR%%,*} cluster_status 's["node"]["format_level"]'; }
level_is() { [ "$(CLUSTER_ADDR=127.0.0.1:951$1 format_level 2>/dev/null)" = "$2" ]; } # SERVER LEVEL

# Kills the servers as soon as one proposes the raising entry. Their logs must not yet have that line.
kill_in_migration() { # NAME...
	local name pids=() logs=()
	for name; do pids+=("$(cluster_pid "$name")") logs+=("${name/server/claudefsd}.log"); done
	try "the migration begins" python3 - "${pids[*]}" "${logs[@]}" <<-'END'
		import os, signal, sys, time
		end = time.monotonic() + 120
		while not any(b"migrating the metadata" in open(log, "rb").read() for log in sys.argv[2:]):
		    assert time.monotonic() < end
		    time.sleep(0.0002)
		for pid in sys.argv[1].split():
		    os.kill(int(pid), signal.SIGKILL)
	END
	for name; do cluster_reap "$name" 137; done
}

populate() ( # DIRECTORY
	mkdir "$1" && cd "$1" || exit 1
	for size in 0 1 4095 4096 4097 70000 1048577 20000000; do
		head -c $size /dev/urandom >"size$size" || exit 1
	done
	for i in {1..40}; do # enough log for a checkpoint, and a fragmented file
		touch "xattr$i" &&
			setfattr -n user.large -v "$(head -c 45000 /dev/urandom | base64 -w 0 | tr 0 x)" "xattr$i" &&
			dd if=size4096 of=size20000000 bs=4096 seek=$((i * 97)) conv=notrunc,fsync status=none ||
			exit 1
	done
	cp -a "$release_tree/server" source &&
		dd if=size70000 of=sparse bs=1M seek=16 status=none &&
		cp size20000000 clone && fallocate -p -o 1M -l 1M clone && truncate -s 9M clone &&
		ln size4097 link && ln -s size1 symlink && mkfifo fifo && mknod device c 1 3 &&
		echo text >$'space, newline\n, \xff' &&
		chown 1000:2000 size1 && chmod 4750 size1 && touch -d '1999-12-31 23:59:59.5' size1 &&
		setfacl -m u:1000:rw size4096 && setfacl -d -m g:2000:rx source &&
		mv source/store moved && rm -r source/meta
)

manifest() ( # MOUNT
	set -o pipefail
	cd "$T_DIR/$1/data" &&
		find . -printf '%p %y %i %m %U:%G %n %s %T@ %C@ %l\n' | sort &&
		stat -c %t:%T device &&
		find . -type f -print0 | sort -z | xargs -0 sha256sum &&
		find . -print0 | sort -z | xargs -0 getfattr -h -d -m - -e hex | sha256sum
)
matches() { manifest "$1" >"$T_DIR/seen" && diff -a "$T_DIR/written" "$T_DIR/seen"; }

upgrade_write() {
	released cluster_mount old
	try "$1: the release stores every kind of file" populate "$T_DIR/old/data"
	cluster_sync old
	# The released client may cache an outdated ctime of a hard link; the reference is what is stored.
	cluster_umount old
	released cluster_mount old
	manifest old >"$T_DIR/written" || not_ok "$1: the release reads its own data"
	try "$1: it has written a checkpoint" wait_for 60 has_checkpoint
	[ "$release_level" = 1 ] ||
		is "$(format_level)" "$release_level" "$1: the data is at format level $release_level"
	load_rounds=()
	load_start "$1" old old
	load_advances "$1" "a load runs on the release" 0 1
	if [ "$1" = stop ]; then
		load_stop stop 0 0
		cluster_umount old
	fi
}
has_checkpoint() {
	[ "$(CLUSTER_ADDR=${CLUSTER_ADDR%%,*} cluster_status 's["raft"]["checkpoints"]')" -gt 0 ]
}

upgrade_verify() {
	try "$2" matches "$1"
	load_check_all "$1"
}

# An older client cannot go on, so its machine crashes with the servers.
upgrade_kill_client() {
	is_previous && return
	cluster_kill9 old
	load_stop kill 3 3
}

upgrade_check() {
	if [ "$1" = kill ] && is_previous; then
		load_advances kill "the released mount goes on with the current servers" 0 1
		load_stop kill 0 0
		cluster_umount old
	fi
	cluster_mount new
	upgrade_verify new "$1: the current client sees everything"
	is "$(format_level)" 5 "$1: the format level is 5"
	compatible cluster_mount old
	! is_previous || upgrade_verify old "$1: so does the released client"
	tap_from "$T_PROGS/coherence" --rounds 4 "$T_DIR/new" "$T_DIR/old"
	tap_from "$T_PROGS/mount_locks" "$T_DIR/new" "$T_DIR/old" refused kinds waiters counter_posix
	cluster_umount old
	cluster_umount new
}
