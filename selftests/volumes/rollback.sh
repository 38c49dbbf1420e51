#!/bin/bash
# A rollback while another mount has the files cached and open, and in a directory that users share.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/volume_commands.sh"

commands_begin
make_tree a/d
echo old >a/d/chowned
mkdir a/d/.snap/s
expected=$(describe a/d)
numbers=$(stat -c %i a/d/sub a/d/sub/big)
echo more >>a/d/sub/big
chown 1001 a/d/chowned
mv a/d/sub a/d/moved
rm a/d/small
echo newer >a/d/newer
describe b/d >/dev/null
exec 7<b/d/newer 8<b/d/moved/big 9>>b/d/moved/deep/link
echo dirty >&9
backup=$(claudefs snapshot restore --json a/d s --force | json 'j["backup"]')
is "$(describe b/d)" "$expected" "another mount sees the result at once"
try "also through a file that is open" cmp - b/d/.snap/s/sub/big <&8
is "$(cat <&7)" newer "a removed file stays open"
is "$(tail -c 6 "$backup/moved/big")" dirty "the backup has its dirty data"
exec 7<&- 8<&- 9>&-
is "$(stat -c %i b/d/sub b/d/sub/big)" "$numbers" "renamed and written files keep their numbers"
is "$(claudefs snapshot restore --json a/d s --force | json 'j["inodes"]')" 0 "a second one changes nothing"

install -d -o 1001 -g 55 -m 2777 a/team
claudefs snapshot allow a/team owners
as 1002 sh -c 'umask 022; cd a/team; mkdir dir; echo 1 | tee written removed dir/file >locked'
chmod 666 a/team/locked
mkdir a/team/.snap/s
expected=$(describe a/team)
as 1002 sh -c 'cd a/team; echo 2 >>written; rm -r removed dir'
try "a user restores a colleague's removed file" as 1001 claudefs snapshot restore a/team/removed s
try "and the whole directory" as 1001 claudefs snapshot restore a/team s --force
is "$(describe b/team)" "$expected" "with the colleague as the owner"
chmod 644 a/team/locked
like "$(as 1001 claudefs snapshot restore a/team s --force 2>&1; echo "exit $?")" \
	"a/team/locked: not restored: that needs its owner or root.*exit 1$" "a withdrawn permission is reported"
is "$(stat -c %a b/team/locked)" 644 "and stays withdrawn"

refused "owner and group cannot be restored" "a copy that has another owner is reported" \
	as 1001 claudefs snapshot restore a/team/written s --to a/team/copy
like "$(as 1001 claudefs snapshot restore a/team/written s --to a/team/locked --force 2>&1; echo "exit $?")" \
	"owner and group cannot be restored.*exit 1$" "and replaces nothing"
is "$(stat -c %u b/team/locked) $(find b/team -name '.claudefs*')" "1002 " "not even in part"

mkdir a/homes
claudefs volume auto a/homes
mkdir a/homes/ann a/homes/.snap/s
like "$(claudefs snapshot restore a/homes s --force 2>&1; echo "exit $?")" \
	"volumes below it are not restored.*exit 1$" "automatic volumes are reported"
commands_end
