# lib.sh: what the parts of the benchmark `volumes` share.
# shellcheck shell=bash
. "$T_TOP/tools/bench/harness/part.sh"
. "$T_TOP/selftests/lib/kept.sh"
set -o pipefail

file_rates() { rates "$@" -t 1 -D 0 -n "$FILES" -s 16384 -L "$MIB" -R "$FILES"; } # as rates

# Another client creates and removes a file every 10 ms, in the same volume, until stall_stop.
stall_start() {
	cluster_alive other || { cluster_mount other && favour other; }
	rm -f stall/{ready,stop}
	user_dir other/probe stall
	nice -n -15 "${as_user[@]}" /usr/bin/python3 - "$T_DIR" >>stalls <<-'END' &
		import os, sys, time
		top = sys.argv[1]
		open(f"{top}/stall/ready", "w").close()
		longest = 0
		while not os.path.exists(f"{top}/stall/stop"):
		    for request in os.mknod, os.unlink:
		        start = time.monotonic()
		        request(f"{top}/other/probe/file")
		        longest = max(longest, time.monotonic() - start)
		    time.sleep(0.01)
		print(round(longest * 1e6))
	END
	prober=$!
	wait_for 30 test -e stall/ready
}
stall_stop() { touch stall/stop && wait "$prober"; }
stall_row() { # DURING: the longest since the last row
	row "longest stall of another client during $1, ms" "$(sort -n stalls | tail -n 1)" 1000 '<=' 50
	rm stalls
}

is_freed() { volumes_show "v['jobs'] == v['snapshots'] == 0" || ! sleep 0.5; } # asking takes CPU time
all_freed() { wait_for 1800 is_freed; }
