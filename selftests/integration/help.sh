#!/bin/bash
# Every verb that `claudefs --help` lists, and every other way its programs are called, explains itself on --help, on
# standard output and with status 0.
# lane: gate
# needs: io_uring
# parallel: yes
# shellcheck source=selftests/lib/tap.sh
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
done_testing
