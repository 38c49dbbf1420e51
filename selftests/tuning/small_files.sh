#!/bin/bash
# Reading many small files of a directory takes one request for each, and what is prefetched stays
# coherent. The library reads the same files in batches.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "the bind mounts make no requests"

counter() { # KEY...: of mount b
	claudefs status --json ./b | python3 -c 'import functools, json, sys
print(functools.reduce(lambda o, k: o.get(k, 0), sys.argv[1:], json.load(sys.stdin)))' "$@"
}
reached() { [ "$(counter requests open)" -ge "$1" ]; }
populate() { # DIR FILES BYTES
	mkdir -p "$1" && head -c $(($2 * $3)) /dev/urandom | split -a 3 -d -b "$3" - "$1/"
}

cluster_start 512M
populate plain/few 200 9000
populate plain/many 900 100
cluster_mount a
cp -r plain/. a
cluster_umount a
cluster_mount a
cluster_mount b

cat b/few/00{0..6} >/dev/null
is "$(counter requests readdir) $(counter requests open)" "1 7" "seven files are read with only their names prefetched"
exec 3>>a/few/199
echo more | tee -a plain/few/199 >&3
cat b/few/007 >/dev/null
try "the eighth starts one" wait_for 20 reached 199
try "the files read right" cmp <(cat plain/few/{000..099}) <(cat b/few/{000..099})
is "$(counter requests readdir) $(counter requests open)" "2 199" "with no further OPEN, and none for the file that is being written"
try "and no further LOOKUP" [ "$(counter requests lookup)" -le 12 ]
try "the leases came in four batches at most" [ "$(counter batches)" -le 4 ]
exec 3>&-

for top in plain a; do
	echo changed >$top/few/100
	echo appended >>$top/few/101
	mv $top/few/102 $top/few/103
	rm $top/few/104
	chmod 600 $top/few/105
done
exec 3<b/few/106 4<plain/few/106
rm {a,plain}/few/106
try "an open file survives its removal by another client" cmp <(cat <&3) <(cat <&4)
exec 3<&- 4<&-
is "$(stat -c %a b/few/105)" 600 "a prefetched file shows a new mode"
fails "a removed one is gone" "No such file" cat b/few/104
echo own | tee -a plain/few/107 >>b/few/107
try "and all others show their changes" diff -r plain/few b/few
try "on both clients" diff -r plain/few a/few

before=$(counter requests open) listings=$(counter requests readdir)
cat b/many/00{0..7} >/dev/null
try "a large directory is prefetched in part" wait_for 20 reached $((before + 200))
try "which is at most 256 files" [ "$(counter requests open)" -le $((before + 8 + 256)) ]
try "the rest follows as it is read" cmp <(cat plain/many/*) <(cat b/many/{000..899})
try "in further steps" [ "$(counter requests readdir)" -ge $((listings + 2)) ]
is "$(counter requests open)" $((before + 900)) "and no lease is taken twice"

(cd plain && find many -type f) >list
like "$(epochbench b list)" "^900 90000 " "epochbench reads through a mount"
segments() { awk '$1 == "Tcp:" {n = $12} END {print n}' /proc/net/snmp; }
before=$(segments)
like "$(epochbench -S "$CLUSTER_ADDR" ${T_TLS:+-T "$T_DIR/tls/client"} / list)" "^900 90000 " "and through the library"
if [ "$T_ISOLATED" = net ]; then # single requests would take 3,600
	try "which needs less than one TCP segment for a file" \
		[ $(($(number segments) - before)) -lt 900 ]
else
	skip "the network is shared" "the library's requests are batched"
fi
cluster_end
done_testing
