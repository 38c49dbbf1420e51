#!/bin/bash
# A mount shown with other user ids (an id-mapped mount, as container engines make them): who makes something there owns it by the ids that are
# stored, whatever makes it; chown, ACLs and permissions follow; the mount itself and another one see the stored ids.
# lane: gate
# parallel: yes
# timeout: 120
# tiers: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_start
cluster_mount a
cluster_mount b
cd "$T_DIR" || exit 1
mkdir a/data shown
chown 1000:1000 a/data
chmod 755 a/data
why=$("$T_PROGS/idmap" "$T_DIR/a/data" "$T_DIR/shown" 100000 65536)
rc=$?
if [ $rc = 77 ] && ! kernel_has fuse-idmap; then
	cluster_end >/dev/null
	skip_all "$why (Linux 6.12)"
fi
is "$rc $why" "0 " "mounted with ids from 100000 on"
cleanup eval '! mountpoint -q shown || umount -l shown'
as() { setpriv --reuid "$1" --regid "$1" --clear-groups "${@:2}"; }
ids() { stat -c %u:%g "$@" | paste -sd ' '; }

is "$(ids shown)" 101000:101000 "the directory is shown as another's"
try "who has that id may write" as 101000 sh -c 'cd shown && echo one >file && mkdir dir && mkfifo fifo && ln -s file link && ln file hard'
is "$(ids shown/{file,dir,fifo,link})" "101000:101000 101000:101000 101000:101000 101000:101000" "and owns what he made"
is "$(ids a/data/{file,dir,fifo,link})" "1000:1000 1000:1000 1000:1000 1000:1000" "stored is his id inside"
is "$(ids b/data/{file,dir,fifo,link})" "1000:1000 1000:1000 1000:1000 1000:1000" "another mount says so"
if as 1000 touch shown/not 2>/dev/null; then not_ok "the stored id means nothing there"; else ok "the stored id means nothing there"; fi
if touch shown/not 2>err; then not_ok "who has no id there makes nothing"; else like "$(cat err)" "too large" "who has no id there makes nothing"; fi
try "chown" chown 100007:100008 shown/dir
is "$(ids a/data/dir) $(ids b/data/dir)" "7:8 7:8" "is stored by the ids inside"
chmod 600 a/data/file
if as 101001 cat shown/file 2>/dev/null; then not_ok "a file of mode 600 is his alone"; else ok "a file of mode 600 is his alone"; fi
is "$(as 101000 cat shown/file)" one "he reads it"
if command -v setfacl >/dev/null; then
	try "an ACL" as 101000 setfacl -m u:101001:r shown/file
	like "$(getfacl -ncp a/data/file | paste -sd ' ')" "user:1001:r--" "is stored by the ids inside"
	is "$(as 101001 cat shown/file)" one "and lets him in whom it names"
else
	skip "no setfacl" "ACLs"
fi
umount shown
cluster_end
done_testing
