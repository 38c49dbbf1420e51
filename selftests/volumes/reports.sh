#!/bin/bash
# Health, metrics and the status page show snapshots, trash and the fullest quotas, warn of limits,
# and keep paths as text.
# lane: long
# parallel: yes
# timeout: 300
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/kept.sh"
. "$T_TOP/selftests/lib/page.sh"

metrics() { curl -sf http://127.0.0.1:9520/metrics; }
metric() { metrics | sed -n "s/^claudefs_$1 //p"; }
health() { claudefs health "$CLUSTER_ADDR"; }

cluster_start 1G
cluster_stop
sed -i '/^\[server\]/a metrics_port = 9520' claudefsd.conf
cluster_restart
cluster_mount a
volumes_expect "a new cluster has one volume" "v['count'] == 1 and v['fullest_quotas'] == []"

claudefs volume create a/saved && claudefs volume create a/bin && claudefs trash on a/bin
head -c 2M /dev/urandom >a/saved/file
head -c 3M /dev/urandom >a/bin/file
mkdir a/saved/.snap/one
rm a/saved/file a/bin/file
volumes_expect "status has the space of both" "v['snapshot_bytes'] == 2 << 20 and v['trash_bytes'] == 3 << 20"
is "$(metric volumes) $(metric snapshots) $(metric snapshot_bytes) $(metric trash_entries) $(metric trash_bytes)" \
	"3 1 2097152 1 3145728" "so do the metrics"
like "$(health)" "snapshots 1, holding 2.0 MiB; each shard can have 1000000.trash +1 entries, holding 3.0 MiB" "and health"

for i in {1..20}; do
	mkdir a/q"$i" && touch a/q"$i"/file && claudefs quota set a/q"$i" --inodes $((23 - i)) >/dev/null
done
odd=$'<b>"\\\n\xff' escaped='/<b>"\x5c\x0a\xff'
mkdir "a/$odd" a/saved/own
head -c 900K /dev/urandom >"a/$odd/file"
chown 1234 a/saved/own
cluster_sync a
try "a directory is nearly full" claudefs quota set "a/$odd" --bytes 1000K
try "a user is full" claudefs quota set a/saved --user 1234 --inodes 1
volumes_expect "the 16 fullest quotas are listed in order" "v['quotas'] == 22 and v['quotas_nearly_full'] == 2 and
	[q['path'] for q in v['fullest_quotas']][2:] == [f'/q{i}' for i in range(20, 6, -1)]"
is "$(health | grep '^warning')" "warning   100% of the inode quota is used by user 1234 in /saved
warning   90% of the byte quota is used by $escaped" "health warns of two"
is "$(metrics | grep '^claudefs_quota_limit_bytes')" \
	'claudefs_quota_limit_bytes{kind="directory",inode="'"$(stat -c %i "a/$odd")"'",path="/<b>\"\\x5c\\x0a\\xff"} 1024000' \
	"a path is escaped in its label"
is "$(metric 'quota_used_inodes{kind="user",owner="1234",.*,path="\/saved"}')" 1 "a user's quota has its owner"
if command -v node >/dev/null; then
	is "$(page 9520 | grep -cF -e "|90%|" -e "Snapshots: 1, holding 2.0 MiB" -e "6 more")" 3 "the page shows them"
	is "$(page 9520 | grep '^quotas' | grep -oF "$escaped")" "$escaped" "with the path as text"
else
	skip "no node" "the page shows them"
fi
rm -r "a/$odd" a/saved/own
volumes_expect "the warnings end" "v['quotas_nearly_full'] == 0 and not s['health']['warnings']"

mkdir a/q1/.snap/{a,b}
volumes_expect "each shard has its own tables" "v['snapshots_fullest_shard'] == 3 and
	[(t['shard'], t['snapshots'], t['volumes']) for t in v['by_shard']] == [(0, 3, 3)]"
cluster_end
try "fsck" cluster_fsck
done_testing
