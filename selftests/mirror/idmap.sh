#!/bin/bash
# Owners, groups, ACLs and capabilities are translated in both directions. An unmapped ID stops
# no round and widens no access, and both ends list the file until it is sent exactly.
# lane: ci
# parallel: yes
# timeout: 900
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/mirror_faults.sh"

named_entries() { getfacl -cnE "$1" | grep -E ':[0-9]+:' | xargs; }
capability() { getfattr --only-values -n security.capability "$1" | od -An -v -tu4 | xargs; }
acl() { getfacl -cnE "$1" | xargs; }
inexact() { # DIR
	claudefs mirror status --json "$1" |
		json "' '.join(sorted(f['path'] + ':' + '+'.join(f['unmapped']) for f in j['inexact']))"
}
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

touch a/v/{owned,denied,grouped,capable,other,gone,barred,barred-acl}
chgrp 3000 a/v/barred*
chmod 705 a/v/barred
setfacl --set u::rw,u:1003:rw,g::r,o::rw a/v/barred-acl
chown 3000:3000 a/v/{owned,gone}
chmod 6755 a/v/owned
setfacl --set u::rw,u:3000:-,u:1003:rw,g::r,g:1004:rw,o::r a/v/denied
setfacl --set u::rw,g::rw,g:3000:rw,m::r,o::rw a/v/grouped
setfacl -m d:u:3000:x a/v/dir
# shellcheck disable=SC2086
set_capability a/v/capable $V3 3000
setfattr -n user.kept -v yes a/v/capable
like "$(claudefs mirror sync a/v 2>&1)" '/v/owned: it is inexact: unmapped owner, group' \
	"a round with unmapped IDs warns"
try "and brings the other files" test -e b/v/other
is "$(stat -c '%u:%g %a' b/v/owned)" "65534:65534 755" "an unmapped owner gets no set-ID bits"
is "$(stat -c %a b/v/barred) $(acl b/v/barred-acl)" "700 user::rw- user:9003:rw- group::r-- mask::rw- other::r--" \
	"the members of an unmapped group gain nothing as anybody"
is "$(acl b/v/denied)" "user::rw- user:9003:rw- group::--- group:7004:--- mask::rw- other::---" \
	"a user who was denied gains nothing through a group or as anybody"
is "$(acl b/v/grouped)" "user::rw- group::rw- mask::r-- other::r--" "nor does a masked group"
like "$(acl b/v/dir)" 'default:group::--x default:mask::rwx default:other::--x$' "nor an heir"
is "$(getfattr -m - b/v/capable | xargs)" "# file: b/v/capable user.kept" "a capability is omitted"
rm a/v/{gone,barred*}
echo more >>a/v/denied
try "a round that changes only the data" claudefs mirror sync a/v
is "$(stat -c %a b/v/denied)" 660 "keeps the narrow mode"
listed="/v/capable:capability /v/denied:acl /v/dir:acl /v/grouped:acl /v/owned:owner+group"
is "$(inexact a/v)" "$listed" "the primary lists those files"
is "$(inexact b/v)" "$listed" "and so does the replica"
touch a/v/$'odd\nname'
chown 3000 a/v/odd*
try "another round" claudefs mirror sync a/v
like "$(claudefs mirror status b/v)" 'inexact: +\(unmapped owner\) /v/odd.*x0aname' "names are escaped"

rm a/v/odd*
chown 1000:1000 a/v/owned
setfacl -x d:u:3000 a/v/dir
echo '3000 6000 1' >>gids
claudefs mirror set a/v --gid-map gids
touch a/v/grouped
setfacl -m g:3000:r a/v/file
try "a round after corrections" claudefs mirror sync a/v
is "$(named_entries b/v/file) $(named_entries b/v/grouped)" "group:6000:r-- group:6000:rw-" \
	"uses the extended map"
listed="/v/capable:capability /v/denied:acl"
is "$(inexact a/v), $(inexact b/v)" "$listed, $listed" "and shortens both lists"

try "the replica is promoted" claudefs mirror promote b/v
chown 8009:7009 b/v/file
setfacl -m u:9000:x b/v/file
cp -a b/v/v2 b/v/copy
try "a round in the other direction" claudefs mirror sync b/v
is "$(stat -c %u:%g a/v/file) $(named_entries a/v/file)" "2009:1009 user:1000:--x group:3000:r--" \
	"uses the inverse maps"
is "$(capability a/v/copy)" "$V2" "also for capabilities"
chgrp 1000 b/v/file
chmod 600 b/v/capable
try "a round with an ID of the wrong site, and with an inexact file" claudefs mirror sync b/v
is "$(stat -c %g a/v/file) $(inexact a/v)" "65534 /v/denied:acl /v/file:group" "is reported too"
is "$(named_entries a/v/denied)" "user:1003:rw- user:3000:--- group:1004:rw-" \
	"an original that is not sent back stays exact"
mirror_end
