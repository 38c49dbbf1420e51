#!/bin/bash
# Trash, quotas, rollback and clones in combination with open files, hard links and nested volumes.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/volume_commands.sh"

T_MOUNT_OPTS=writeback_delay=3600
commands_begin
head -c 3M /dev/urandom >payload
cat payload payload >twice
quietly() { "$@" >/dev/null; }

claudefs volume create a/t
claudefs trash on a/t
n=0
for remove in "rm -r a" "rm -r b" "claudefs rm -r a" "claudefs rm -r b"; do
	mkdir a/t/open$((++n))
	exec 3>a/t/open$n/file
	cat payload >&3
	${remove% *} "${remove##* }/t/open$n"
	wait_for 30 freed a
	cat payload >&3
	exec 3>&-
	quietly claudefs trash restore b/t/open$n
	try "the trash has all of a file that was open during $remove" cmp twice b/t/open$n/file
done

python3 - <<-'END'
	import os
	os.chdir("a/t")
	for name in ["long"] + ["d" * 250] * 20:
	    os.mkdir(name)
	    os.chdir(name)
	open("file", "w").write("deep")
END
rm -r a/t/long
try "a tree with very long paths is restored" claudefs trash restore a/t/long
is "$(find b/t/long -type f -execdir cat {} \;)" deep "whole"

mkdir a/t/later
cp payload a/t/later/file
rm a/t/later/file
claudefs volume create a/t/later
like "$(claudefs trash ls a/t/later)" later/file "a new volume lists what was removed before"
try "and restores it" claudefs trash restore a/t/later/file
try "with its data" cmp payload b/t/later/file

mkdir -p a/q/dir
claudefs quota set a/q --bytes 4M
touch a/q/{single,dir/linked}
ln a/q/dir/linked a/q/other
for move in "rename dir" "rename other" "link single"; do
	like "$(python3 -c 'import os, sys; getattr(os, sys.argv[1])("b/q/" + sys.argv[2], "b/out")' "${move% *}" "${move#* }" 2>&1)" \
		"cross-device" "$move cannot leave a quota"
done
is "$(stat -c %i b/q/single)" "$(mv b/q/single b/out && stat -c %i b/out)" "a file with one name can"

cp payload a/q/data
mkdir a/q/.snap/s
for change in "dd if=/dev/zero of=a/q/data count=1 conv=notrunc status=none" "mv a/q/data a/q/renamed"; do
	$change
	try "a rollback fits into a quota after ${change%% *}" claudefs snapshot restore a/q s --force
	is "$(cd b/q && echo * && cmp data ../../payload)" "data dir other" "and is complete"
done

claudefs volume create a/r
mkdir a/r/.snap/s a/r/new
claudefs volume create a/r/new/nested
touch a/r/new/{file,nested/file}
try "a rollback with a volume in a new directory" claudefs snapshot restore a/r s --force
is "$(find b/r -type f)" b/r/new/nested/file "leaves only that volume"

install -d -m 2777 -g 55 a/shared
quietly as 1001 claudefs clone a/r/new/nested/file a/shared/clone
is "$(stat -c %u:%g b/shared/clone)" 1001:55 "a clone takes the group of a set-group-ID directory"

install -d -o 1001 a/many a/more
claudefs snapshot allow a owners
is "$(seq -f a/many/.snap/%g 1000 | as 1001 xargs mkdir && seq -f a/more/.snap/%g 25 | as 1001 xargs mkdir 2>&1 | wc -l)" 1 \
	"a user has at most 1,024 snapshots"
try "which leaves some for others" mkdir a/shared/.snap/s
commands_end
