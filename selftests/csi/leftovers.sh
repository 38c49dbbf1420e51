#!/bin/bash
# Nothing stays unnoticed after a reboot or an abandoned call, and the log names every volume.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/csi.sh"

claim() { echo "\"parameters\": {\"csi.storage.k8s.io/pvc/namespace\": \"$1\", \"csi.storage.k8s.io/pvc/name\": \"$2\"}"; }
clone() { csi_create "$1" 16 "\"volume_content_source\": {\"volume\": {\"volume_id\": \"$source\"}}"; }
snapshot() { csi CreateSnapshot "\"source_volume_id\": \"$source\", \"name\": \"$1\""; }
logged() { grep -q "$2" "$1.log"; } # PROCESS PATTERN
has_cache() { grep -rqs payroll "cache/$1"; }
reboot_node() {
	local clients
	mapfile -t clients < <(pgrep -P "$(<mounter.pid)")
	csi_kill mounter && csi_kill node && kill -KILL "${clients[@]}"
	umount -cil stage/source && rm -r /run/claudefs-csi
	csi_start mounter && csi_start node "$@"
}
fill() { # ID
	local file=stage/${1##*-}/file
	csi_stage "$1" >/dev/null && yes payroll | head -c 3M >"$file" && sync "$file" &&
		claudefs warmup "$file" && has_cache "$1"
}
age() { # ID: by two hours
	python3 - "a/kubernetes/index/$1" <<-END
		import json, os, sys
		record = json.loads(os.getxattr(sys.argv[1], "user.claudefs.csi"))
		record["created"] -= 7200
		os.setxattr(sys.argv[1], "user.claudefs.csi", json.dumps(record).encode())
	END
}
volumes=a/kubernetes/volumes

csi_need
LEASE_MS=$(slow 30000) cluster_start
cluster_mount a
for name in controller node mounter; do csi_start $name; done

source=$(csi_create source 16 "$(claim team db.main)")
try "the log names a creation with its claim" logged controller "created $source (claim team/db.main)"
is "$(claudefs volume ls --json $volumes/source | jq -r '.volumes[0].claim')" team/db.main "so does the listing"
like "$(claudefs volume ls a)" 'volumes/source \(claim team/db.main\)' "also as text"
odd=$(csi_create odd 16 "$(claim team '\u001b[2J')")
is "$(claudefs volume ls --json $volumes/odd | jq -c '.volumes[0] | [.claim, .limit_bytes]')" "[null,16777216]" \
	"what is not a Kubernetes name is not recorded"
for i in {1..35}; do csi_create "v$i" & done >ids
wait_for 120 awk 'END { exit NR < 35 }' ids
(while read -r id; do csi_on DeleteVolume "$id" & done <ids >/dev/null && wait)
is "$(grep -c 'created vol-.*-v[0-9]' controller.log) $(grep -c 'deleted vol-' controller.log)" "35 35" \
	"no line of a burst is left out"

# A stopped client with dirty data delays these calls beyond their deadlines.
cluster_mount b writeback_delay=3600
echo dirty >b/kubernetes/volumes/source/data/file
suspend_pid "$(cluster_pid b)"
lost=${source%source}lost kept=${source%source}kept snap=snap${lost#vol}
for name in lost kept; do DEADLINE=$(slow 2) fails "the caller of a clone gives up" DeadlineExceeded clone $name; done
DEADLINE=$(slow 2) fails "and that of a snapshot" DeadlineExceeded snapshot lost
kill -CONT "$(cluster_pid b)"
for id in "$lost" "$kept" "$snap"; do try "the log names ${id%%-*} ${id##*-}" wait_for 60 logged controller "$id is unfinished"; done
csi_gives NotFound "staging what no caller knows" csi_stage "$lost"
is "$(clone kept) $(<$volumes/kept/data/file)" "$kept dirty" "a repeated call gets its result"
for id in "$kept" "$lost" "$snap"; do age "$id"; done
for id in "$lost" "$snap"; do try "${id%%-*} lost is removed after an hour" wait_for 60 is_absent "a/kubernetes/index/$id"; done
is "$(cd $volumes && echo lost* source/.snap/* kept/data/*)" "lost* source/.snap/* kept/data/file" "and only those"

try "a volume has cached data" fill "$source"
reboot_node --period 3600
try "after a reboot, the node removes it unasked" wait_for 30 is_absent "cache/$source"
try "and says so" wait_for 30 logged node "removed the cache of $source"
mkdir -p "cache/$odd/recovered/1" cache/foreign && echo payroll | tee "cache/$odd/"{0123,recovered/1/data} >cache/foreign/file
csi_gives OK "unstaging after a reboot" csi_unstage "$odd"
is "$(cd "cache/$odd" && find . -type f)" ./recovered/1/data "removes the cache, but no recovered data"
try "which the log names" logged node "$odd/recovered has data"
try "another volume has cached data" fill "$kept"
csi_stop node
csi_start node
wait_for 30 awk '/recovered has data/ { n++ } END { exit n < 2 }' node.log
try "the periodic pass leaves a running client's cache" has_cache "$kept"
try "and what is not a volume's" has_cache foreign
csi_stop mounter
rmdir stage/kept
try "it removes the key of a volume that the kubelet has forgotten" wait_for 30 is_absent "/run/claudefs-csi/$kept"
last=$(csi_create last 16 "$(claim team last)")
csi_on DeleteVolume "$last" >/dev/null
try "the log names a deletion with its claim" logged controller "deleted $last (claim team/last)"
for name in node controller; do csi_stop $name; done
cluster_end
done_testing
