#!/bin/bash
# Owners, groups, ACLs and capabilities are translated in both directions. An unmapped ID stops
# the round and names the file, until the file or the map is corrected.
# lane: ci
# parallel: yes
# timeout: 900
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"
# shellcheck source=selftests/lib/mirror_faults.sh
. "$T_TOP/selftests/lib/mirror_faults.sh"

named_entries() { getfacl -cnE "$1" | grep -E ':[0-9]+:' | xargs; }
capability() { getfattr --only-values -n security.capability "$1" | od -An -v -tu4 | xargs; }
set_capability() { # FILE WORD...
	python3 -c 'import os, struct, sys
words = [struct.pack("<I", int(word)) for word in sys.argv[2:]]
os.setxattr(sys.argv[1], "security.capability", b"".join(words))' "$@"
}
V2="$((0x2000001)) 8192 0 0 0" V3="$((0x3000001)) 8192 0 0 0"

mirror_begin
printf '%s\n' '0 500 1' '500 0 1' '1000 9000 10' '2000 8000 10' >uids
printf '%s\n' '0 0 1' '1000 7000 10' >gids
try "a mirror with maps is added" mirror_pair v --interval 1d --uid-map uids --gid-map gids
mkdir a/v/dir
touch a/v/{file,v2,v3}
chown 1001:1002 a/v/file
setfacl -m u:1003:r,u:2003:w,g:1004:x,d:u:1005:rw a/v/dir
# shellcheck disable=SC2086 # lists of words
set_capability a/v/v2 $V2 && set_capability a/v/v3 $V3 500
try "a round" claudefs mirror sync a/v
is "$(stat -c %u:%g b/v/file b/v | xargs)" "9001:7002 500:0" "owners and groups"
is "$(named_entries b/v/dir)" "user:8003:-w- user:9003:r-- group:7004:--x default:user:9005:rw-" "ACLs"
is "$(capability b/v/v2)" "$V3 500" "a capability gains a root ID"
is "$(capability b/v/v3)" "$V2" "or loses it"

touch a/v/dir/$'odd\nname'
chown 3000 a/v/dir/odd*
expect_failure a/v b/v '/v/dir/odd.*x0aname: owner 3000 is not in the uid map' "an unmapped owner"
is "$(find b/v/dir -type f)" "" "the replica is unchanged"
chown 1000 a/v/dir/odd*
try "correcting the file cures it" claudefs mirror sync a/v
setfacl -m g:3000:r a/v/file
expect_failure a/v b/v '/v/file: ACL group 3000 is not in the gid map' "an unmapped ACL entry"
echo '3000 6000 1' >>gids
claudefs mirror set a/v --gid-map gids
try "extending the map cures it" claudefs mirror sync a/v
is "$(named_entries b/v/file)" "group:6000:r--" "with the new range"

try "the replica is promoted" claudefs mirror promote b/v
chown 8009:7009 b/v/file
setfacl -m u:9000:x b/v/file
cp -a b/v/v2 b/v/copy
try "a round in the other direction" claudefs mirror sync b/v
is "$(stat -c %u:%g a/v/file) $(named_entries a/v/file)" "2009:1009 user:1000:--x group:3000:r--" \
	"uses the inverse maps"
is "$(capability a/v/copy)" "$V2" "also for capabilities"
chgrp 1000 b/v/file
expect_failure b/v a/v '/v/file: group 1000 is not in the gid map' "an ID of the wrong site"
mirror_end
