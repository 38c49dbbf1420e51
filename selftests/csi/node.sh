#!/bin/bash
# The Node service and the mounter: confinement, dead mounts, dirty data and certificate renewal.
# lane: long
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/csi.sh"

stats() { csi_on NodeGetVolumeStats "$one" "\"volume_path\": \"$T_DIR/$1\""; }
client() { pgrep -P "$(<mounter.pid)" -f "stage/one\$"; }
lazy() { csi_with_mount '"mount_flags": ["writeback_delay=3600"]' "$@"; }
expired() { [ "$(openssl x509 -noout -checkend 0 -in "$1")" = "Certificate will expire" ]; }
is_dead() { [[ $(stat -f "$1" 2>&1) = *"not connected" ]]; }
data=a/kubernetes/volumes/one/data

[ -z "${CSI_PLAINTEXT-}" ] || T_TLS=''
csi_need
cluster_start
cluster_mount a
try "a shard is added" claudefs shard add "$CLUSTER_ADDR"
mkdir a/shared && echo precious >a/shared/file
csi_start controller --static shared=/shared:ro --static missing=/missing --certificate-seconds 45
csi_start node
one=$(csi_create one 16 '"parameters": {"shard": "1", "mode": "700"}')
like "$(csi_stage "$one" 2>&1)" 'mounter is not running' "staging without the mounter says so"
csi_start mounter
for option in "log=$T_DIR/x" ro,suid 'context=\"a\",dev' suid cachesize=much; do
	csi_gives InvalidArgument "the option $option" csi_with_mount "\"mount_flags\": [\"$option\"]" csi_stage "$one"
done
for id in /shared ../index static-unlisted vol-0123456789abcdef-one; do csi_gives NotFound "staging $id" csi_stage "$id"; done
like "$(csi_stage static-missing 2>&1)" 'No such file' "the client's error reaches the caller"
csi_gives OK "unstaging after that failure" csi_unstage static-missing
csi_gives FailedPrecondition "publishing before staging" csi_publish static-shared pod
for i in 1 2; do
	csi_gives OK "staging, call $i" lazy csi_stage "$one"
	csi_gives OK "publishing, call $i" csi_with_mount '"volume_mount_group": "2000"' csi_publish "$one" pod
done
is "$(stat -c '%g %a' pod) $(grep -c "$T_DIR/pod .*nosuid,nodev.* - fuse" /proc/self/mountinfo)" "2000 2770 1" \
	"there is one mount, with the pod's group"
csi_gives AlreadyExists "publishing with another mode" csi_publish "$one" pod true
csi_gives FailedPrecondition "unstaging a published volume" csi_unstage "$one"
csi_gives OK "publishing read-only" csi_publish "$one" reader true
like "$(touch reader/file 2>&1)" Read-only "which refuses writes"
dd if=/dev/zero of=pod/file bs=1M count=4 conv=fsync status=none
is "$(stats pod | jq -r '"\(.usage[0].total) \(.volumeCondition.abnormal)"')" "16777216 null" "statistics show the quota"
csi_on ControllerExpandVolume "$one" "\"capacity_range\": {\"required_bytes\": $((1 << 40))}" >/dev/null
is "$(stats pod | jq -r '.usage[].used' | xargs)" "4194304 1" "and the usage, also if the quota exceeds the cluster"
csi_gives NotFound "statistics of another path" stats stage
like "$(csi NodeGetCapabilities | xargs)" 'VOLUME_CONDITION.*GET_VOLUME_HEALTH' "both ways to report faults are offered"
is "$(csi_health "$one" pod) $(csi_health "$one") $(csi_health "$one" unpublished)" "healthy healthy healthy" \
	"the health is that of the pod's mount, or else of the staged one"
csi_gives NotFound "the health of a volume that is not staged" csi_on NodeGetVolumeHealth static-missing \
	"$(csi_staging static-missing)"

csi_stage static-shared >/dev/null
csi_gives OK "a static volume" csi_with_mount '"volume_mount_group": "2000"' csi_publish static-shared static
like "$(cat static/file) $(stat -c %g static) $(touch static/new 2>&1)" '^precious 0 .*Read-only' "is unchanged and read-only"
csi_unpublish static-shared static >/dev/null
csi_unstage static-shared >/dev/null

if [ "$T_TLS" ]; then
	cp "/run/claudefs-csi/$one/tls.crt" first.crt
	like "$(claudefs mount -o "tls=/run/claudefs-csi/$one" "$CLUSTER_ADDR:/shared" stage/shared 2>&1)" \
		"confined.*:${data#a}\$" "the volume's certificate is confined to it"
	echo renewed >pod/old
	csi_kill node
	csi_start node
	try "the first certificate expires" wait_for 90 expired first.crt
	try "the mount stores data that was dirty all that time" timeout "$(slow 60)" sync pod/old
	is "$(cat $data/old)" renewed "intact"

	claudefs cert init separate
	for file in ca.crt ca.crl; do
		tee -a tls/{server,node}/$file <separate/$file >/dev/null
		cat tls/$file >>separate/$file
	done
	kill -HUP "$(cluster_pid server)"
	csi_stop controller
	csi_start controller --ca "$T_DIR/separate"
	openssl x509 -in separate/ca.crt -out issuer.crt
	try "a separate CA takes over" wait_for 60 openssl verify -CAfile issuer.crt "/run/claudefs-csi/$one/tls.crt"
fi

echo drained >pod/dirty
cluster_kill9 server
DEADLINE=3 csi_gives DeadlineExceeded "unpublishing dirty data without servers" csi_unpublish "$one" pod
try "the volume stays mounted" grep -q "$T_DIR/pod .* - fuse" /proc/self/mountinfo
cluster_restart
try "unpublishing succeeds when they are back" wait_for 90 csi_unpublish "$one" pod
csi_publish "$one" victim >/dev/null
kill -KILL "$(client)"
is "$(cat $data/dirty)" drained "the data survives a loss of the node"

wait_for 30 is_dead victim
like "$(stats victim | jq -c .volumeCondition)" 'true.*died' "a dead mount is reported"
is "$(csi_health "$one" victim)" "INACCESSIBLE ClientDied" "... also by NodeGetVolumeHealth"
csi_stop mounter
csi_gives Unavailable "publishing it without the mounter" csi_publish "$one" pod
fails "binds no local directory" "No such file" stat pod
csi_start mounter
csi_gives OK "publishing it with the mounter" csi_publish "$one" victim
is "$(cat victim/dirty)" drained "has repaired it"
echo stopped >victim/last
umount -i victim
like "$(touch victim/local 2>&1)" Read-only "the directory below a volume refuses root's writes"
csi_stop mounter
is "$(cat $data/last)" stopped "a mounter that stops stores dirty data"

csi_start mounter
csi_gives OK "publishing after the mounter's restart" csi_publish "$one" victim
pid=$(client)
suspend_pid "$pid"
like "$(stats victim | jq -c .volumeCondition)" 'true.*do not answer' "a client that hangs is reported"
is "$(csi_health "$one" victim)" "INACCESSIBLE Unreachable" "... also by NodeGetVolumeHealth"
csi_gives OK "publishing it again" csi_publish "$one" victim
kill -CONT "$pid"
is "$(client)" "$pid" "does not replace it"
unshare -m --propagation private sh -c 'touch copied && exec sleep infinity' &
holder=$!
wait_for 30 test -e copied
for target in victim reader pod; do csi_gives OK "unpublishing $target" csi_unpublish "$one" $target; done
for i in 1 2; do csi_gives OK "unstaging while another namespace has a copy, call $i" csi_unstage "$one"; done
stop_pid $holder
csi_gives OK "staging with persist" csi_with_mount '"mount_flags": ["persist=auto"]' csi_stage "$one"
csi_publish "$one" pod >/dev/null
echo doomed >pod/file
csi_on DeleteVolume "$one" >/dev/null
csi_gives OK "unpublishing a volume that was deleted" csi_unpublish "$one" pod
csi_gives OK "and unstaging it" csi_unstage "$one"
is "$(find cache /run/claudefs-csi stage/* -mindepth 1)" /run/claudefs-csi/mounter.sock "no cache, key or file is left"
for name in node mounter controller; do csi_stop $name; done
cluster_end
done_testing
