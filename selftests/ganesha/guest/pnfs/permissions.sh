# permissions.sh: a part of ../pnfs.sh. Users, supplementary groups, POSIX ACLs and root squash.
# shellcheck shell=bash

as() { setpriv --reuid "$1" --regid "$1" --groups "$2" "${@:3}"; } # USER GROUPS COMMAND...
rights() { # USER GROUPS FILE: which of reading and appending work
	as "$1" "$2" sh -c "! cat $3 >/dev/null || printf r; ! echo x | dd of=$3 oflag=append conv=notrunc,fsync ||
		printf w" 2>/dev/null
}

for m in p n; do
	d=$m/rights-$m native=a/rights-$m
	mkdir -m 2770 $native && chgrp 3000 $native
	try "$m: a member creates a file through a supplementary group" as 1001 2000,3000 sh -c "echo x >$d/f"
	is "$(stat -c %u:%g $native/f)" 1001:3000 "$m: it has the user and the directory's group"
	fails "$m: another user cannot" "Permission denied" as 1002 2000 touch $d/g
	chmod 775 $native && chmod 640 $native/f
	is "$(rights 1001 1001 $d/f),$(rights 1002 3000 $d/f),$(rights 1002 2000 $d/f)" rw,r, "$m: owner, group and others"
	setfacl -m u:1003:rw,g:4000:r,u:1004:- $native/f
	is "$(rights 1003 1003 $d/f),$(rights 1002 4000 $d/f),$(rights 1002 3000 $d/f),$(rights 1004 3000 $d/f)" rw,r,r, \
		"$m: a POSIX ACL grants and denies"
	setfacl -b $native/f
	is "$(rights 1003 1003 $d/f),$(rights 1004 3000 $d/f)" ,r "$m: until it is removed"
	fails "$m: only the owner may chmod" "not permitted" as 1002 3000 chmod 666 $d/f
	try "$m: the owner may chgrp to a supplementary group" as 1001 2000 chgrp 2000 $d/f
	fails "$m: but not to another" "not permitted" as 1001 2000 chgrp 4000 $d/f
	mkdir -m 700 $native/private && setfacl -m u:1003:rwx,d:u:1002:rw $native/private
	try "$m: a directory's ACL allows creating" as 1003 1003 touch $d/private/f
	like "$(getfacl -n $native/private/f)" user:1002:rw- "$m: the file inherits the default ACL"
done
touch n/squashed p/unsquashed
is "$(stat -c %u:%g a/squashed a/unsquashed | xargs)" "65534:65534 0:0" "root is squashed unless the export says otherwise"
fails "squashed root cannot read a private file" "Permission denied" cat n/rights-n/f
