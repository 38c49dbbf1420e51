#!/bin/bash
# A client that cannot see its callers fails an interrupted call after two minutes: with EIO if it
# has sent a change, and otherwise with EINTR.
# lane: long
# parallel: yes
# timeout: 400
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "there is no server to stop"

interrupted() { # PERL_CALL: prints its error
	perl -e '$SIG{ALRM} = sub {}; alarm 1; eval $ARGV[0] or print $!' "$1"
}

LEASE_MS=300000 cluster_start
cluster_mount b
mkdir b/unknown
cluster_mount_unobserved a
touch a/file
stat a/file a/unknown >/dev/null
suspend_pid "$(cluster_pid server)"
interrupted 'chmod 0600, "a/file"' >change &
change=$!
interrupted 'stat "a/unknown/name"' >lookup
wait $change
kill -CONT "$(cluster_pid server)"
is "$(<lookup)" "Interrupted system call" "a lookup gets EINTR"
is "$(<change)" "Input/output error" "a change that was sent gets EIO"
try "the mount goes on" mkdir a/after
cluster_end
done_testing
