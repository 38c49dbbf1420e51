#!/bin/bash
# Every verb that `claudefs --help` lists, and every other way its programs are called, explains itself on --help, on
# standard output and with status 0.
# lane: gate
# needs: io_uring
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"

helps() { # WHAT COMMAND...: prints how it is used, and no error
	local what=$1 out rc=0
	shift
	out=$("$@" --help 2>"$T_DIR/stderr") || rc=$?
	like "$rc $(cat "$T_DIR/stderr")|$out" "^0 \|Usage: $what " "$what --help"
}

ln -s "$T_BIN/claudefs" mount.claudefs
ln -s "$T_BIN/claudefs" umount.fuse.claudefs
mapfile -t verbs < <("$T_BIN/claudefs" --help | sed -n 's/^  \([a-z]*\) .*/\1/p')
for verb in "${verbs[@]}"; do
	helps "claudefs $verb" "$T_BIN/claudefs" "$verb"
done
helps "claudefs device ls" "$T_BIN/claudefs" device ls
helps "claudefs device bench" "$T_BIN/claudefs" device bench
helps "claudefs mount" ./mount.claudefs
helps "claudefs umount" ./umount.fuse.claudefs
helps claudefsd "$T_BIN/claudefsd"

is "$(for verb in "${verbs[@]}" s3; do claudefs help "$verb"; done | awk 'length > 80')" "" "help fits 80 columns"
is "$(claudefs help s3 restore)" "$(claudefs s3 restore --help)" "help takes a verb and an action"
is "$(claudefs version)" "$(claudefs --version)" "version is a verb"

misuse() { # STATUS REASON ARGUMENT...
	like "$(claudefs "${@:3}" 2>&1 >/dev/null; echo "exit $?")" "claudefs $3: [^:]*$2.*exit $1\$" "${*:3}: $2"
}
misuse 2 "unknown action 'list'" volume list
misuse 2 "missing action" node
misuse 2 "missing operand" layout set file
misuse 2 "extra operand 'b'" sync a b
misuse 2 "unrecognized option '--bytes'" du --bytes 1
misuse 2 "option '--j' is ambiguous" warmup --j .
misuse 2 "requires an argument" events --since
misuse 2 "takes no argument" health --json=1
misuse 2 "does not apply" node ls --force
misuse 2 "is too large" format --size 9E file
misuse 1 "invalid option '-r'" mount -r server dir
misuse 16 "needs --repair" fsck --accept-rollback
done_testing
