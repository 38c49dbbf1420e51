#!/bin/bash
# Removed inodes behave as on a local file system: a bind mount keeps its file, a removed directory
# is empty, and programs that race to create and remove a tree never get ESTALE.
# lane: ci,long
# parallel: yes
# timeout: 200
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "this is about claudefs mount"
export LC_ALL=C

cluster_start
cluster_mount a
cluster_mount b
cluster_mount c
inodes() { df --output=iused b | tail -n 1; }
all_freed() { [ "$(inodes)" = "$empty" ]; }
unbind() { umount -c "$T_DIR/bound" 2>/dev/null || true; }
replace() { echo new >"$1.new" && mv "$1.new" "$1"; }
move_and_remove() { mv "$1" "$1.old" && rm "$1.old"; }
empty=$(inodes)
touch bound
cleanup unbind
echo old >a/private
born=$SECONDS

for mount in a b; do
	for action in replace rm move_and_remove; do
		echo old >"a/my config"
		mount --bind "a/my config" bound || exit 1
		$action "$mount/my config"
		echo more >>bound
		is "$(stat -c %h bound && cat bound)" $'0\nold\nmore' "a bind mount survives $action on $mount"
		unbind
	done
done

old_enough() { ((SECONDS >= born + 2)); }
wait_for 5 old_enough
is "$(unshare -m sh -c 'mount --bind a/private bound && rm a/private && cat bound')" old \
	"so does one in another mount namespace"
kernel_has fuse-syncfs || [ ! -e "a/my config" ] # before Linux 6.18 only a lookup frees its dentry
try "the files are freed after the unmounts" wait_for 30 all_freed

cluster_mount uncached cache=none
for mount in a uncached; do
	mkdir $mount/dir
	is "$(cd $mount/dir && rmdir "$T_DIR/b/dir" && stat -c %h . && ls -A && rm -f x && echo ok)" \
		$'0\nok' "a removed working directory is empty on mount $mount"
done

mkdir tree && touch tree/{1..10}
rounds=100
! in_gate || rounds=10
pids=()
for mount in a b c; do
	for ((i = 0; i < rounds; i++)); do
		cp -r tree $mount/
		ls -l $mount/tree >/dev/null
		rm -rf $mount/tree
	done 2>errors.$mount &
	pids+=($!)
done
wait "${pids[@]}"
is "$(grep -hvE 'No such file|File exists|not empty|Is a directory' errors.? | head)" "" \
	"racing copies and removals get only the errors of a local file system"

pids=()
for mount in a b c; do
	python3 - $mount/file $((rounds * 25)) 2>errors.$mount <<-'END' &
		import contextlib, os, sys
		for _ in range(int(sys.argv[2])):
		    open(sys.argv[1], "w").close()
		    with contextlib.suppress(FileNotFoundError):
		        os.unlink(sys.argv[1])
	END
	pids+=($!)
done
wait "${pids[@]}"
is "$(cat errors.?)" "" "open with O_CREAT succeeds while other mounts create and remove the file"
cluster_end
done_testing
