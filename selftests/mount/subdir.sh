#!/bin/bash
# SERVER:/DIR mounts a directory: paths end there, symlinks stay inside, and what cannot be mounted leaves nothing behind.
# lane: gate
# timeout: 120
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "there is no server"

sub=$T_DIR/sub
sub_mount() { "$T_BIN/claudefs" mount "$CLUSTER_ADDR:$1" "$sub" -o "cachedir=$T_DIR/cache-sub" 2>&1; }
sub_umount() { "$T_BIN/claudefs" umount "$sub" && ! cluster_mounted "$sub"; }

cluster_start
cluster_mount a
mkdir -p "$T_DIR/a/x/y/z" "$sub"
echo text >"$T_DIR/a/x/y/f"
ln -s /x/y "$T_DIR/a/inside"
ln -s "$T_DIR" "$T_DIR/a/outside"

is "$(sub_mount /x/y)" "" "a directory is mounted"
is "$(cd "$sub" && echo * && cat f)" $'f z\ntext' "its files are there"
is "$(stat -c %i "$sub") $(readlink -f "$sub/..")" "$(stat -c %i "$T_DIR/a/x/y") $T_DIR" "it is the root there"
echo more >"$sub/z/g"
is "$(cat "$T_DIR/a/x/y/z/g")" more "what is written there is seen elsewhere"
like "$("$T_BIN/claudefs" status "$sub")" "live, served by" "claudefs status knows it"
ln -s "$T_BIN/claudefs" "$T_DIR/mount.claudefs"
try "mount -a may ask again" "$T_DIR/mount.claudefs" "$CLUSTER_ADDR:/x/y" "$sub"
is "$(grep -c "$sub" /proc/self/mountinfo)" 1 "and mounts nothing anew"
try "it can be unmounted" sub_umount
is "$(sub_mount /inside/)" "" "a symlink is followed"
is "$(cat "$sub/f")" text "inside of the file system"
try "unmounted by umount(8)" umount "$sub"

like "$(sub_mount /x/none)" "cannot mount the directory /x/none: No such file or directory" "what is not there is refused"
like "$(sub_mount /x/y/f)" "cannot mount the directory /x/y/f: Not a directory" "so is a file"
like "$(sub_mount /outside)" "cannot mount the directory /outside: No such file or directory" "and what a symlink finds outside"
fails "nothing is left" "" cluster_mounted "$sub"
cluster_end
done_testing
