#!/bin/bash
# Each pod gets the access, options and group that it asks for, whichever pod came first.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/csi.sh"

with() { CAPABILITY="{\"mount\": {$2}, \"access_mode\": {\"mode\": $1}}" "${@:3}"; } # MODE MEMBERS COMMAND...
flags() { echo "\"mount_flags\": $(jq -cn '$ARGS.positional' --args "$@")"; }
grouped() { with "$1" "\"volume_mount_group\": \"$2\"" csi_publish "$one" "$3"; } # MODE GROUP TARGET
modes() { stat -c %g:%a "$@" | xargs; }
client_has() { pgrep -P "$(<mounter.pid)" -f "$1"; } # PATTERN
one_node=7 one_pod=6 readers=3 writers=5

csi_need
cluster_start
cluster_mount a
mkdir a/shared a/frozen && cp /bin/true a/shared && ln -s true a/shared/link
csi_start controller --static shared=/shared --static frozen=/frozen:ro
for name in node mounter; do csi_start $name; done
wait_for 30 grep -q 'offered /frozen:ro as static-frozen' controller.log

strict=$(flags ro noexec nosymfollow cachesize=1G)
try "a reader stages a volume" with $readers "$strict" csi_stage static-shared
try "and publishes it" with $readers "$strict" csi_publish static-shared reader
try "a writer follows" csi_publish static-shared writer
try "the writer writes" touch writer/file
try "and runs a program through a link" writer/link
fails "the reader does not write" Read-only touch reader/other
fails "or run programs" "Permission denied" sh -c "reader/true || exit 1"
fails "or follow links" "Too many levels" cat reader/link

try "a kubelet that restarts stages edited options" with $writers "$(flags cachesize=3G)" csi_stage static-shared
try "and starts a pod" csi_publish static-shared later
try "the running client stays" client_has cachesize=1G
try "and the log says so" grep -q 'static-shared keeps its mount options' node.log
csi_stop mounter
csi_start mounter
csi_publish static-shared later >/dev/null
try "the next client has the edited options" client_has cachesize=3G
for target in reader writer later; do csi_unpublish static-shared $target >/dev/null; done
csi_unstage static-shared >/dev/null

csi_stage static-frozen >/dev/null
csi_publish static-frozen first >/dev/null
csi_stop controller
csi_start controller --static frozen=/frozen
wait_for 30 grep -q 'offered /frozen as' controller.log
fails "a writer is refused while a volume that became writable is mounted read-only" "still mounted read-only" \
	csi_publish static-frozen second
try "the running pod is not" csi_publish static-frozen first
csi_unpublish static-frozen first >/dev/null
csi_unstage static-frozen >/dev/null

one=$(csi_create one 16 '"parameters": {"mode": "755"}')
data=a/kubernetes/volumes/one/data
mkdir -p $data/db/{1..70}/leaf && touch $data/db/{1..70}/leaf/file $data/{table,program,locked} a/outside
chmod 2755 $data/program && chattr +i $data/locked && ln -s /outside $data/absolute && ln -s ../../../../outside $data/relative
csi_stage "$one" >/dev/null
try "a pod with an fsGroup starts" grouped $writers 2000 pod1
is "$(find pod1 ! -gid 2000)" pod1/locked "all but an immutable file get the group"
is "$(modes pod1{,/db/70/leaf{,/file},/program})" "2000:2775 2000:2775 2000:664 2000:775" "and the group's permissions"
is "$(modes a/outside)" 0:644 "links are not followed"
try "another user of the group writes" setpriv --reuid 1000 --regid 1000 --groups 2000 sh -c 'echo row >>pod1/table'
chmod 600 pod1/table
grouped $writers 2000 pod2 >/dev/null
is "$(modes pod2/table)" 2000:600 "a shared volume that has the group is not searched again"
grouped 1 2000 pod3 >/dev/null
is "$(modes pod3/table)" 2000:600 "nor is a volume for one node"
chmod g-s pod1
grouped $writers 2000 pod1 >/dev/null
is "$(modes pod1/table)" 2000:600 "nor any volume for a running pod"
grouped $readers 3000 pod4 >/dev/null
is "$(modes pod4/table)" 2000:600 "a reader changes nothing"
try "ReadWriteOnce admits a further pod" grouped $one_node 2000 pod5
is "$(modes pod5{,/table})" "2000:2775 2000:660" "which finds that the top directory differs"
fails "ReadWriteOncePod does not" "another pod" with $one_pod "" csi_publish "$one" pod6
for target in pod{1..5}; do csi_unpublish "$one" "$target" >/dev/null; done
for time in first second; do try "but it admits the only pod, a $time time" with $one_pod "" csi_publish "$one" pod6; done
try "which writes" touch pod6/new
csi_unpublish "$one" pod6 >/dev/null
try "the controller accepts the mode too" with $one_pod "" csi_create single
for service in Controller Node; do like "$(csi ${service}GetCapabilities)" SINGLE_NODE_MULTI_WRITER "the $service service announces it"; done
fails "a missing mode is refused in words" "access mode is missing" with 0 "" csi_create bad
fails "and so is an unknown one" "unknown.*ReadWriteOncePod" with 8 "" csi_create bad
csi_unstage "$one" >/dev/null
for name in node mounter controller; do csi_stop $name; done
cluster_end
done_testing
