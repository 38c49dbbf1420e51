#!/bin/bash
# Samba serves a mount as docs/guide/smb-s3.md says, with previous versions from snapshots.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/gateways/lib.sh"

PATH=$PATH:/usr/sbin
export SMB_CONF_PATH=$T_DIR/smb.conf PASSWD=secret
smb() { smbclient //127.0.0.1/proj -U $OWNER -c "$1" 2>&1; }
has_snapshot() { compgen -G 'other/proj/.snap/auto-1h-*'; }

hash smbd smbclient 2>/dev/null || skip_all "Samba is not installed"
gateway_begin
mkdir samba
{
	echo '[global]'
	printf "%s = $T_DIR/samba\n" {lock,state,cache,pid}\ directory {private,ncalrpc}\ dir
	printf '%s\n' "log file = $T_DIR/samba/log" 'interfaces = lo' 'bind interfaces only = yes' \
		'load printers = no' 'rpc start on demand helpers = no'
	block SMB
} >smb.conf
try "a user gets a password" sh -c "printf '%s\n' $PASSWD $PASSWD | smbpasswd -c smb.conf -s -a $OWNER"
smbd --foreground </dev/null >smbd.log 2>&1 &
smbd=$!
try "the share answers" wait_for 30 smb ls

echo first >notes
try "the guide's check works" bash -c "$(block SMB 3 | sed "s|//gateway|//127.0.0.1|; s|ann|$OWNER|")"
try "a client uploads into a new directory" smb 'mkdir sub; put notes sub/notes; put data'
try "another mount reads the upload" cmp data other/proj/data
is "$(stat -c %U other/proj/data)" $OWNER "it belongs to the user"
try "the guide's schedule is set" bash -c "$(block SMB 2)"
try "it takes a snapshot" wait_for 60 has_snapshot

echo second >other/proj/sub/notes
try "the client downloads a file that a mount has changed" smb 'get sub/notes now'
is "$(cat now)" second "it gets the change"
version=$(smb 'allinfo sub/notes' | grep -m 1 '^@GMT-')
like "$version" '^@GMT-[0-9.-]+$' "the file has a previous version"
try "the client downloads that" smb "get $version/sub/notes before"
is "$(cat before)" first "it has the old content"

try "the client renames, removes and uploads" smb 'rename data moved; del notes; put data last'
cluster_kill9 gateway
stop_pid $smbd
is "$(cd other/proj && echo *)" "last moved sub" "a crash of the gateway undoes none of that"
try "... and the last upload is whole" cmp data other/proj/last
cluster_end
done_testing
