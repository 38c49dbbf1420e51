#!/bin/bash
# One mirror carries a directory of volumes. Replicas follow new, renamed and removed volumes, idle
# volumes get no round, and one command promotes or resyncs them all.
# lane: ci
# parallel: yes
# timeout: 900
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/mirror/lib.sh"

tree_begin
add_home ann 0 && add_home bob 1 && add_home cid 0 && add_home dan 1
chown 1000:1000 a/home/ann
echo hello >a/home/motd
ln -s ann a/home/link
try "one token mirrors the directory" mirror_pair home --interval 1d
expect_sync a/home b/home "its volumes and its own files arrive"
is "$(roles a/home) $(roles b/home) $(members b/home 'len(m)')" "primary replica 4" "each volume is a member"
lacks "a tree's status omits the rounds, which are its top's alone" "round" claudefs mirror status a/home
fails "a replica is read-only" 'Read-only' touch b/home/ann/new
fails "and so is its directory" 'Read-only' mkdir b/home/new
fails "where nobody renames a replica" 'Read-only' mv b/home/ann b/home/other
refused "with its directory" "a member takes no order of its own" claudefs mirror promote --force b/home/ann
refused "mirrored" "nor a nested volume" claudefs volume create a/home/ann/inner

before=$(rounds a/home)
mkdir a/home/.snap/hourly
expect_sync a/home b/home "a sync after nothing but a snapshot of all volumes"
rmdir a/home/.snap/hourly
is "$(rounds a/home) $(rounds b/home)" "$before $before" "costs no volume a round"
site_mount a writer writeback_delay=3600
echo stored >writer/home/bob/file
sync writer/home/bob/file
try "a change" claudefs mirror sync a/home
is "$(rounds a/home)" $((before + 1)) "costs one"
echo dirty. | dd of=writer/home/bob/file conv=notrunc status=none
try "a sync while a client has dirty data in an otherwise idle volume" claudefs mirror sync a/home
is "$(<b/home/bob/file)" dirty. "brings that data"
cluster_umount writer

mkdir a/home/eve
echo eve >a/home/eve/file
mv a/home/ann a/home/tmp && mv a/home/bob a/home/ann && mv a/home/tmp a/home/bob
inode=$(stat -c %i b/home/ann/file)
expect_sync a/home b/home "a new volume follows, and two trade names"
is "$(stat -c %i b/home/bob/file)" "$inode" "without being copied again"

mkdir b/home/dan/.snap/kept
try "claudefs rm removes a member" claudefs rm -r a/home/cid
try "and so does rm" rm -r a/home/dan
try "a sync after that" claudefs mirror sync a/home
is "$(names b/home) $(<b/home/dan/.snap/kept/file)" "ann bob dan eve link motd dan" \
	"deletes the replica, unless it has a snapshot"
like "$(mirror_get b/home/dan error)" "primary was removed" "which its status explains"
rm a/home/motd
add_home motd 1
echo plain >a/home/dan
try "a volume takes a file's name, and a file that of the remaining replica" claudefs mirror sync a/home
is "$(cat b/home/{motd/file,dan,dan.former-*/.snap/kept/file} | xargs)" "motd plain dan" "that replica steps aside"
rmdir b/home/dan.former-*/.snap/kept
expect_sync a/home b/home "and goes with its last snapshot"

echo last >>a/home/ann/file
try "one command promotes the directory" claudefs mirror promote b/home
is "$(roles a/home) $(roles b/home)" "replica primary" "with all its volumes"
mirror_same a/home b/home "and their last changes"
mkdir b/home/fay
echo fay >b/home/fay/file
rm -r b/home/eve
expect_sync b/home a/home "the first site follows the second"
is "$(mirror_get b/home/fay kind)" member "where new directories are volumes too"

echo divergent >b/home/ann/file
try "a forced promotion" claudefs mirror promote --force a/home
is "$(roles a/home)" primary "also takes all volumes"
echo new >a/home/bob/file
try "one command resyncs the other site" claudefs mirror resync b/home
mirror_same a/home b/home "which then has the same files"
is "$(cat b/home/{ann,bob,fay,motd}/.snap/diverged-*/file 2>/dev/null || true) $(roles b/home)" "divergent replica" \
	"only a volume that has diverged keeps a snapshot"

try "the mirror is removed" claudefs mirror remove a/home
try "at both sites" claudefs mirror remove --force b/home
is "$(members a 'len(m)') $(members b 'len(m)')" "0 0" "with all its members"
try "which are writable" touch b/home/fay/new
mirror_end
