#!/bin/bash
# Beside another mount's writes, a takeover neither repeats a write nor tears a split append.
# lane: long
# parallel: yes
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/persist/lib.sh"
cluster_real || skip_all "there is no client to kill"
kernel_need fuse-resend

replace_daemon() { # NUMBER; statfs is never cached, so it returns when the successor serves
	if (($1 % 4 == 3)); then # and the leader changes meanwhile
		cluster_kill9 server && wait_for 30 daemon_kill a && cluster_restart
	elif (($1 % 4)); then
		wait_for 30 daemon_kill a
	else
		wait_for 30 claudefs upgrade "$T_DIR/a"
	fi && stat -f a
}

cluster_start
cluster_mount a persist,persist_deaths=4000
cluster_mount b nothrough
for workload in overwrite append; do
	rm -f stop
	python3 "$T_TOP/selftests/persist/writes.py" $workload >$workload.out 2>&1 &
	writers=$!
	wait_for 30 test -s b/$workload
	takeovers=0
	while ((takeovers < 24)) && sleep 0.2 && replace_daemon $takeovers >/dev/null; do
		takeovers=$((takeovers + 1))
	done
	touch stop
	wait $writers
	is "$? $takeovers" "0 24" "$workload: each write happens once and whole" ||
		diag "$(tail -n 3 $workload.out)"
done
fails "no client was evicted" "" grep fenced claudefsd.log
cluster_end
done_testing
