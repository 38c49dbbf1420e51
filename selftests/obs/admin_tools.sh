#!/bin/bash
# claudefs client, claudefs bench, doctor, the progress bar of fsck, and the status page's files.
# lane: gate
# parallel: yes
# timeout: 300
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

claudefs() { "$T_BIN/claudefs" "$@" 2>&1; }
json() { json_print d "$1"; }
id_of() { claudefs client ls --json | json "[c['id'] for c in d if c['name'].endswith('/$1')][0]"; }
fails_with() { like "$(claudefs "${@:3}"; echo "exit $?")" "^claudefs $3: [^"$'\n'"]*$1[^"$'\n'"]*"$'\n'"exit [12]\$" "$2"; } # REGEX WHAT ARG...

LEASE_MS=3000 cluster_start 1G
cluster_stop
sed -i '/^\[server\]/a metrics_port = 9520\nmetrics_address = 127.0.0.2' claudefsd.conf
cluster_restart
is "$(claudefs client ls --json)" "[]" "no client yet"
cluster_mount a
cluster_mount b
like "$(claudefs client ls)" "live +127\.0\.0\.1:[0-9]+ .*:$T_DIR/a"$'\n'".*live .*:$T_DIR/b\$" "client ls lists both mounts"

is "$(curl -s http://127.0.0.2:9520/status.json | json "len(d['cluster']['nodes']), len(d['cluster']['clients']['sessions'])")" "1 2" \
	"so does the status page's document, at metrics_address"
for path in status status.css status.js; do
	try "/$path is built in" cmp "$T_TOP/server/web/${path/%status/status.html}" <(curl -s "http://127.0.0.2:9520/$path")
done
sed 's/^metrics_address.*/metrics_address = example.org/' claudefsd.conf >bad.conf
like "$("$T_BIN/claudefsd" --check-config --config bad.conf 2>&1)" "metrics_address.*not an IP address" "a host name is refused"

evicted=$(id_of a)
exec 5>a/locked
flock 5
fails "a lock excludes the other client" "" flock -n b/locked true
is "$(claudefs client evict "$evicted"; echo "exit $?")" "exit 0" "client evict"
is "$(claudefs client ls --json | json "[c for c in d if c['id'] == $evicted]")" "[]" "the session is closed when it returns"
try "its lock is released" flock -n b/locked true
exec 5>&-
try "the evicted mount reconnects" wait_for 30 touch a/after
fails_with "no such client" "a closed session cannot be evicted" client evict "$evicted"
fails_with "is a number" "nor a word" client evict all

mkdir b/bench
claudefs bench --seconds 1 --jobs 2 --size 8M --json b/bench >bench.json
is "$(json "' '.join(k for k, v in d.items() if v['operations'] and v['p50_us'] <= v['p99_us'])" <bench.json)" \
	"write read random_read fsync create stat unlink" "bench runs every workload"
is "$(json "d['write']['bytes'] <= 8 << 20, d['read']['fetched_bytes'] > 0" <bench.json)" "True True" \
	"it keeps to --size, and reads from servers"
is "$(ls -A b/bench)" "" "it leaves nothing behind"
mkdir local
written() { [ "$(stat -c %s local/*/0/data 2>/dev/null)" = 1048576 ]; }
"$T_BIN/claudefs" bench --seconds 3600 --jobs 1 --size 1M local >out 2>&1 &
wait_for 60 written
dd if=/dev/zero of="$(echo local/*/0/data)" bs=1M count=1 conv=notrunc status=none
wait $!
like "$? $(tail -n 1 out)" "^1 claudefs bench: .*read: the data differs" "it detects wrong data"
"$T_BIN/claudefs" bench --seconds 3600 --jobs 1 --size 1M local >out 2>&1 &
wait_for 60 written
kill $!
wait $!
is "$? $(tail -n 1 out) $(ls -A local)" "1 claudefs bench: interrupted " "a signal ends it, and it cleans up"
fails_with "No such file" "a missing directory" bench absent
fails_with "from 1 to 64" "too many jobs" bench --jobs 65 local

lacks "doctor fits 100 columns" '.{101}' claudefs doctor
is "$(claudefs doctor --json | json "[f['feature'] for f in d['features']
	if ('is not loaded' in f['kernel'] or 'switched off' in f['kernel']) and not f['note'].endswith(')')]")" "[]" \
	"and gives a command for whatever is switched off or not loaded"

cluster_end
like "$(script -qec "'$T_BIN/claudefs' fsck --config claudefsd.conf" /dev/null </dev/null)" '\[#{24}\] 100%' "fsck draws a bar on a terminal"
lacks "and none elsewhere" % cluster_fsck
done_testing
