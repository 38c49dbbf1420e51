#!/bin/bash
# The status page of a follower in headless Chromium, in a network namespace without internet.
# lane: long
# parallel: yes
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"

{ [ -x /usr/bin/chromedriver ] && /usr/bin/python3 -c 'import selenium'; } || skip_all "no chromium-driver or python3-selenium"
servers_begin
s3_start fake
for i in 1 2 3; do
	server_make $i "members = 1@127.0.0.1:9511 2@127.0.0.1:9512 3@127.0.0.1:9513
$(tier_section)" "metrics_port = 952$i
metrics_jobs = on"
done
CLUSTER_ADDR=127.0.0.1:9511,127.0.0.1:9512,127.0.0.1:9513
try "three servers elect a leader" wait_for 60 servers_led
name='<img src=x onerror=alert(1)>'
mkdir "$name"
"$T_BIN/claudefs" mount -o "cachedir=$T_DIR/cache" "$CLUSTER_ADDR" "$T_DIR/$name"
detach() { ! mountpoint -q "$T_DIR/$name" || umount -l "$T_DIR/$name"; }
cleanup detach
leader=$(servers_leader)
follower=$((leader % 3 + 1))
tap_from env HOME="$T_DIR" /usr/bin/python3 "$T_TOP/selftests/obs/status_page.py" "http://127.0.0.1:952$follower" \
	"$(cluster_pid "server$((follower % 3 + 1))")" "$T_DIR/$name"
try "unmount" "$T_BIN/claudefs" umount "$T_DIR/$name"
servers_stop
done_testing
