#!/bin/bash
# Health counts more corrupt files than it names. `meta lost` lists each under all its names, and
# rsync restores them from that list.
# lane: long
# parallel: yes
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/recover.sh"

SERVER_SIZE=512M CLUSTER_ADDR=127.0.0.1:9511
lost() { "$T_BIN/claudefs" meta lost "$@" "$CLUSTER_ADDR" || [ $? = 1 ]; }
counts() { [ "$(health_value 1 'h["objects"]["lost"], h["damaged_files"]')" = "$1 $1" ]; }

servers_begin
server_make 1 ""
health_expect healthy 0 1
cluster_mount a
cfs volume create a/home
mapfile -t many < <(seq -f source/many/%g "$(by_lane 100 1100)")
deep=source$(printf '/%0250d' {1..8})
mkdir -p source/{many,home/sub} "$deep"
damage_write "${many[@]}" 'source/#hash' $'source/line\nbreak\xff\\' 'source/ -*' "$deep/file" \
	source/home/sub/{linked,deleted}
ln source/home/sub/linked source/home/link
head -c 50000 /dev/urandom >source/home/intact
mkdir a/home/.snap/before
rsync -aH source/ a/
cluster_sync a
mkdir a/home/.snap/{one,two}
cluster_umount a
try "the files are corrupted" damage_toggle 1.img
cluster_mount a
rm {source,a}/home/sub/deleted
for i in 1 2 3; do try "a read finds that" unreadable a/many/$i; done
try "the target finds the rest, and health counts all" wait_for 120 counts $((${#many[@]} + 6))

is "$(lost | grep /home/ | sort)" \
	"$(printf 'lost: /home/%s\n' .snap/{one,two}/{link,sub/deleted,sub/linked} link sub/linked)" \
	"each hard link and each snapshot is listed"
is "$(lost | grep -F line)" 'lost: /line\x0abreak\xff\x5c' "names are escaped"
lost --null >list 2>rest
(cd source && find . -type f ! -name intact -printf '/%P\0') | sort -z >expected
try "--null lists exactly the live names" cmp expected <(sort -z list)
is "$(grep -c '^lost: /home/.snap/' rest)" 6 "and the snapshots on standard error"
fails "it excludes --json" "exclude each other" cfs meta lost --null --json "$CLUSTER_ADDR"
like "$(lost --null 2>&1 >/dev/full)" "cannot write the list" "a truncated list is reported"

chmod 700 a/many
echo newer >a/many/1
mv list lost.list
sed -n '/^    xargs -0/,/--files-from/{s|/backup/|source/|; s|/mnt/claudefs|a|g; p}' "$T_TOP/docs/guide/recovery.md" >remedy
try "the guide's remedy takes the list" sh -e remedy
is "$(cat a/many/1)" newer "it spares a file that has been rewritten since"
cp source/many/1 a/many/1
try "the damaged files are removed" find a/ -name '*.damaged' -delete
is "$(stat -c %a a/many)" 700 "a directory keeps its later permissions"
cluster_sync a
rmdir a/home/.snap/{one,two}
cluster_umount a
cluster_mount a
try "all files are restored" diff -r source a
health_expect healthy 0 1
try "nothing is listed any more" cfs meta lost "$CLUSTER_ADDR"
cluster_umount a
servers_stop
cluster_end
done_testing
