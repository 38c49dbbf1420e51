#!/bin/bash
# cp -a sets modes through ACLs. With nowsync that is batched, and has the same result.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/volume_commands.sh"
. "$T_TOP/selftests/lib/ask_once.sh"
cluster_real || skip_all "there is no client to count requests"

sent_acls() { requests "$T_DIR/a" | json "j.get('setxattr', 0)"; }

set_plain_acl() { # PATH: u::rwx,g::r-x,o::---
	as 1001 setfattr -n system.posix_acl_access \
		-v 0x0200000001000700ffffffff04000500ffffffff20000000ffffffff "$1"
}

commands_begin
mkdir -p tree/d{1..30}
for file in tree/d{1..30}/{x,y}; do echo "$file" >"$file"; done
chown -R 1001:1001 tree a
chmod 4751 tree/d1/x
chmod 3770 tree/d2
chmod 400 tree/d3/y
try "a user copies a tree" as 1001 cp -a "$T_DIR/tree" "$T_DIR/a/"
try "almost none of its 120 ACL calls waits for the server" test "$(sent_acls)" -le 20
is "$(describe a/tree)" "$(describe tree)" "the copy is exact"
is "$(describe b/tree)" "$(describe tree)" "another mount sees the same"

mkdir a/more
touch a/more/{own,foreign,extended}
chown 1001:1001 a/more/{own,extended}
chown 1001:1002 a/more/foreign
chmod 2700 a/more/{own,foreign}
setfacl -m u:1002:r a/more/extended
like "$(getfacl -n a/more/extended)" user:1002:r-- "an extended ACL is stored"
for file in a/more/*; do set_plain_acl "$file"; done
is "$(stat -c %a {a,b}/more/{own,foreign} | xargs)" "2750 750 2750 750" \
	"only a member of the group keeps the set-gid bit"
is "$(getfacl -cn b/more/extended | xargs)" "user::rwx group::r-x other::---" \
	"a plain ACL replaces an extended one"
commands_end
