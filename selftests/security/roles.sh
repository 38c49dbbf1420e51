#!/bin/bash
# Every opcode against every kind of certificate, sent by a client that knows all inode numbers,
# object ids and sessions.
# lane: gate
# parallel: yes
# variant: asan
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_real || skip_all "this needs a real server"
cd "$T_DIR" || exit 1
T_TLS=1
cluster_start
cluster_mount a
mkdir a/mine a/theirs
claudefs snapshot allow a owners >/dev/null
cluster_umount a
claudefs cert issue tls admin operator tls/operator
claudefs cert issue --read-only tls client reader tls/reader
claudefs cert issue --root-squash tls client squashed tls/squashed
claudefs cert issue --confine /mine tls client tenant tls/tenant

# The files have modes 0700 and 0600. They are root's, except in the column "user".
cat >expected <<-END
	request               server  admin   client  reader  squash  user    inside  outside
	query                 ok      ok      ok      ok      EACCES  ok      ok      EACCES
	control:limit         ok      ok      ok      EROFS   EACCES  EPERM   EPERM   EACCES
	snapshot:take         ok      ok      ok      EROFS   EPERM   ok      ok      EACCES
	snapshot:delete       ok      ok      ok      EROFS   EPERM   ok      ok      EACCES
	lookup                ok      ok      ok      ok      EACCES  ok      ok      EACCES
	getattr               ok      ok      ok      ok      ok      ok      ok      ENOENT
	readdir               ok      ok      ok      ok      EACCES  ok      ok      EACCES
	readlink              ok      ok      ok      ok      ok      ok      ok      ENOENT
	getxattr              ok      ok      ok      ok      EACCES  ok      ok      ENOENT
	listxattr             ok      ok      ok      ok      ok      ok      ok      ENOENT
	statfs                ok      ok      ok      ok      ok      ok      ok      ok
	extents               ok      ok      ok      ok      EACCES  ok      ok      ENOENT
	seek                  ok      ok      ok      ok      EACCES  ok      ok      ENOENT
	getlk                 ok      ok      ok      ok      ok      ok      ok      ENOENT
	open                  ok      ok      ok      ok      EACCES  ok      ok      ENOENT
	obj_read              ok      ok      ok      ok      absent  ok      ok      absent
	obj_read:guessed      ok      ok      ok      ok      absent  absent  absent  absent
	obj_read:not-of-file  ok      ok      ok      ok      absent  absent  absent  absent
	obj_write             ok      ok      ok      EROFS   ok      ok      ok      ok
	obj_delete            ok      ok      ok      EROFS   ok      ok      ok      ok
	obj_delete:other      EPERM   EPERM   EPERM   EROFS   EPERM   EPERM   EPERM   EPERM
	obj_list              ok      ok      EACCES  EACCES  EACCES  EACCES  EACCES  EACCES
	obj_read:as-other     ok      ok      ok      ok      session session session session
	obj_write:as-other    session session session EROFS   session session session session
	obj_delete:as-other   session session session EROFS   session session session session
	obj_delete:checkpoint session session session EROFS   session session session session
	setattr               ok      ok      ok      EROFS   EPERM   ok      ok      ENOENT
	mknode                ok      ok      ok      EROFS   EACCES  ok      ok      EACCES
	mknode:device         ok      ok      ok      EROFS   EPERM   EPERM   ok      EACCES
	link                  ok      ok      ok      EROFS   EPERM   ok      ok      EACCES
	rename                ok      ok      ok      EROFS   EACCES  ok      ok      EACCES
	unlink                ok      ok      ok      EROFS   EACCES  ok      ok      EACCES
	setxattr              ok      ok      ok      EROFS   EACCES  ok      ok      ENOENT
	setxattr:trusted      ok      ok      ok      EROFS   EPERM   EPERM   ok      ENOENT
	fallocate             ok      ok      ok      EROFS   EACCES  ok      ok      ENOENT
	copy                  ok      ok      ok      EROFS   EACCES  ok      ok      ENOENT
	commit                ok      ok      ok      EROFS   EBUSY   ok      ok      EBUSY
	open:write            ok      ok      ok      EROFS   EACCES  ok      ok      ENOENT
	allowance             ok      ok      ok      EROFS   ESTALE  ok      ok      ESTALE
	range                 EBUSY   EBUSY   EBUSY   EROFS   EBUSY   EBUSY   EBUSY   EBUSY
	lock                  ok      ok      ok      ok      EACCES  ok      ok      ENOENT
	setattr:chown         ok      ok      ok      EROFS   EPERM   EPERM   ok      ENOENT
	release               ok      ok      ok      ok      ok      ok      ok      ok
	delegate              ok      ok      ok      EROFS   EACCES  EACCES  ok      EACCES
	reserve               ok      ok      ok      EROFS   EACCES  EACCES  ok      ok
	intents               ok      ok      ok      EROFS   EACCES  EACCES  ok      ok
	heartbeat             ok      ok      ok      ok      ok      ok      ok      ok
	reclaim               ok      ok      ok      ok      ok      ok      ok      ok
	lease_return          ok      ok      ok      ok      ok      ok      ok      ok
	resume                ok      ok      ok      ok      ok      ok      ok      ok
	outcome:other         EIO     EIO     EIO     EIO     EIO     EIO     EIO     EIO
	writer                ok      ok      ok      EROFS   EACCES  EACCES  ok      EACCES
	session_close         ok      ok      ok      ok      ok      ok      ok      ok
	session_close:other   session session session session session session session session
	status                ok      ok      ok      ok      ok      ok      EACCES  EACCES
	map                   ok      ok      ok      ok      ok      ok      ok      ok
	member:list           ok      ok      ok      ok      ok      ok      EACCES  EACCES
	member:drain          ENOENT  ENOENT  EACCES  EACCES  EACCES  EACCES  EACCES  EACCES
	client:list           ok      ok      EACCES  EACCES  EACCES  EACCES  EACCES  EACCES
	client:evict          ENOENT  ENOENT  EACCES  EACCES  EACCES  EACCES  EACCES  EACCES
	s3:status             EOPNOTSUPP EOPNOTSUPP EOPNOTSUPP EOPNOTSUPP EOPNOTSUPP EOPNOTSUPP EACCES EACCES
	s3:evict              EOPNOTSUPP EOPNOTSUPP EACCES EACCES EACCES EACCES EACCES  EACCES
	revocations           ok      ok      EACCES  EACCES  EACCES  EACCES  EACCES  EACCES
	other-opcodes         0       0       0       0       0       0       0       0
	hello:peer            ok      EACCES  EACCES  EACCES  EACCES  EACCES  EACCES  EACCES
END

column=1
while read -r name credentials parent uid; do
	column=$((column + 1))
	"$T_PROGS/roles" "$CLUSTER_ADDR" tls/operator "tls/$credentials" "$parent" "$uid" >got 2>&1
	is "$(awk -v c=$column 'NR > 1 { print $1, $c }' expected | diff - got)" "" "$name"
done <<-END
	server server mine 0
	admin admin mine 0
	client client mine 0
	reader reader mine 0
	squash squashed mine 0
	user squashed mine 1000
	inside tenant mine 0
	outside tenant theirs 0
END
cluster_stop
try "the state is consistent" cluster_fsck
cluster_end
done_testing
