#!/bin/bash
# An overlay file system, as container engines make them, with its upper directory on a mount: what is changed, removed and renamed
# there is right, also after the overlay was mounted again, and on another mount of the same cluster.
# lane: gate
# timeout: 120
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
grep -qw overlay /proc/filesystems || modprobe overlay 2>/dev/null || skip_all "this kernel has no overlay file system"

cluster_start
cluster_mount a
cluster_mount b
cd "$T_DIR" || exit 1
mkdir -p a/{lower/dir/sub,upper,work} merged
for i in {1..50}; do echo "$i" >a/lower/dir/$i; done
echo keep >a/lower/keep
overlay() { mount -t overlay overlay -o "lowerdir=$T_DIR/$1/lower,upperdir=$T_DIR/$1/upper,workdir=$T_DIR/$1/work" merged; }
cleanup eval '! mountpoint -q merged || umount -l merged'
try "an overlay mounts with its upper directory here" overlay a || { cluster_end; done_testing; exit; }

want() { # what the changes below leave
	printf '%s\n' dir dir/{2..50} dir/new dir/renamed keep | sort
}
got() { (cd merged && find . -mindepth 1 -printf '%P\n' | sort); }
rm merged/dir/1
rm -r merged/dir/sub
echo more >>merged/dir/2
echo new >merged/dir/new
mv merged/dir/3 merged/dir/renamed && echo 3 >merged/dir/3
is "$(got)" "$(want)" "what was changed, removed and renamed"
is "$(cat merged/dir/2 merged/dir/renamed merged/keep | paste -sd ' ')" "2 more 3 keep" "with its contents"
is "$(stat -c '%F %t:%T' a/upper/dir/1)" "character special file 0:0" "a removed file leaves a whiteout"
umount merged
try "mounted again, by another mount" overlay b
is "$(got)" "$(want)" "it is the same"
is "$(cat merged/dir/2 merged/dir/renamed merged/keep | paste -sd ' ')" "2 more 3 keep" "with its contents"
is "$(cat a/lower/dir/{1..3} | paste -sd ' ')" "1 2 3" "the lower directory was left alone"
umount merged
cluster_end
done_testing
