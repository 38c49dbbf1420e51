#!/bin/bash
# claudefs volume, du and quota, as root and as ordinary users, with mistakes.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/volume_commands.sh"

commands_begin
volumes() { claudefs volume ls --json "$1" | json '" ".join(v["path"] for v in j["volumes"])'; }
quota() { claudefs quota get --json "$@" | json '[(q["inodes"], q["limit_bytes"], q["limit_inodes"]) for q in j["quotas"]]'; }

make_tree a/old
is "$(total files a/old) $(total directories a/old)" "5 3" "du counts pending operations"
exec 3>a/old/dirty
before=$(total bytes a/old)
head -c 1048576 /dev/zero >&3
is "$(($(total bytes a/old) - before))" 1048576 "du counts dirty data"
exec 3>&-
like "$(claudefs du a/old a/old/dirty | xargs)" "^SIZE .* 1.3 MiB 6 3 0 B 0 B a/old 1.0 MiB 1 0 0 B 0 B a/old/dirty$" "the table"
mkdir a/$'bad\xff'
is "$(claudefs du --json a/bad* | json 'j["usage"][0]["path"], j["usage"][0]["path_hex"]')" \
	"('a/bad\\\\xff', '612f626164ff')" "a name that is not UTF-8"
refused "not on a ClaudeFS mount" "du elsewhere" claudefs du /proc
refused "No such file" "du of nothing" claudefs du a/missing

try "a new volume" claudefs volume create a/new
expected=$(describe a/old)
try "a conversion" claudefs volume create a/old
is "$(describe b/old)" "$expected" "it changes no file"
is "$(volumes b | xargs -n1 | sort | xargs)" "b b/new b/old" "volume ls"
refused "a volume already" "created twice" claudefs volume create a/new
refused "Not a directory" "a file" claudefs volume create a/old/small
mkdir -m 1777 a/tmp
refused "only an administrator" "by a user" as 1001 claudefs volume create a/tmp/mine
fails "it leaves no directory" "No such file" stat a/tmp/mine
echo linked >a/outside
ln a/outside a/tmp/inside
refused "hard links" "a hard link across the boundary" claudefs volume create a/tmp
refused "not empty" "removing a volume with files" claudefs volume rm a/old
refused "not a volume" "removing a directory" claudefs volume rm a/old/empty
refused "root volume" "removing the root" claudefs volume rm a
try "removing an empty volume" claudefs volume rm a/new
mkdir -m 700 a/private
claudefs volume create a/private/secret
is "$(as 1001 claudefs volume ls b | grep -c -e secret -e b/old)" 1 "users see only what they can reach"

try "a directory limit" claudefs quota set a/old --bytes 1.5G --inodes 10
try "one limit changes" claudefs quota set a/old --inodes 11
is "$(quota b/old/empty)" "[(0, 0, 0), (9, 1610612736, 11)]" "quota get shows the limits above"
touch a/old/{1,2}
fails "it is enforced" "quota exceeded" touch a/old/3
try "removing it" claudefs quota set a/old --inodes none
try "a user limit" claudefs quota set a/old --user 1001 --inodes 5
try "a group limit" claudefs quota set a/old --group 1002 --bytes 1M
chown 1001 a/old/1
is "$(quota b/old --user 1001) $(quota b/old --group 1002) $(quota b/old --user 1003)" \
	"[(1, 0, 5)] [(0, 1048576, 0)] [(0, 0, 0)]" "quota get for owners"
is "$(as 1001 claudefs quota ls b/old | awk 'NR > 1 {print $1, $NF}' | xargs)" "directory b/old user 1001" \
	"a user sees only his own usage"
is "$(setpriv --reuid 1001 --regid 1001 --groups 1002 claudefs quota ls b/old | grep -c ^group)" 1 \
	"and that of his supplementary groups"
refused "Permission denied" "another user's usage" as 1001 claudefs quota get b/old --user 0
refused "only an administrator" "a user sets a limit" as 1001 claudefs quota set b/old --user 1001 --inodes 9
refused "only an administrator" "root without CAP_SYS_ADMIN" \
	setpriv --bounding-set -sys_admin claudefs quota set b/old --inodes 9
refused "name its root" "a user limit on a directory" claudefs quota set a/old/sub --user 1001 --inodes 5
for size in -1 1X '' 9E; do refused "not a size" "the size '$size'" claudefs quota set a/old --bytes "$size"; done
refused "not a number" "a bad count" claudefs quota set a/old --inodes 1.5
refused "known name" "an unknown user" claudefs quota set a/old --user no-such-user --inodes 1
refused "give --bytes" "no limit" claudefs quota set a/old
refused "does not apply" "a misplaced option" claudefs quota get a/old --bytes 1G

mkdir view
mount --bind -o ro b view
refused "read-only mount" "a read-only bind mount" claudefs quota set view/old --inodes 9
try "it answers queries" claudefs quota ls view/old
try "the writable mount is not affected" claudefs quota set b/old --bytes 0
umount view
commands_end
