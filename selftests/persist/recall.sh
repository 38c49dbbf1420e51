#!/bin/bash
# The recall of a whole directory waits for the entries that a dead daemon left in the kernel. It
# completes although every successor is killed as soon as it serves, and leaves no stale entry.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/persist/lib.sh"
cluster_real || skip_all "there is no client to kill"
kernel_need fuse-resend

replace_daemon() { # statfs is never cached, so it returns when the successor serves
	wait_for 30 daemon_kill a && stat -f a >/dev/null
}
caching() { claudefs status --json "$T_DIR/a" | grep -q '"caching": *true'; }

cluster_start
cluster_mount a persist,persist_deaths=4000
cluster_mount b
mkdir a/dir
ls -l a/dir >/dev/null
replace_daemon
rmdir b/dir &
remover=$!
until tap_gone $remover; do
	replace_daemon || break
	stat a/dir >/dev/null 2>&1 # must not renew the entry
done
wait $remover
is $? 0 "another mount removes a cached directory"
fails "the client was not evicted" "" grep fenced claudefsd.log
fails "the directory is gone on the persistent mount" "No such file" stat a/dir
try "caching resumes" wait_for 30 caching
cluster_end
done_testing
