#!/bin/bash
# A new mount lets users in while other clients keep changing the root. Those changes overtake the
# kernel's requests for the root's attributes, so it decides by the ones that it was first given.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_start 256M
cluster_mount a
chown 7:8 a
chmod 751 a
cleanup touch "$T_DIR/stop"
python3 -Sc 'import os
while not os.path.exists("stop"):
    os.mkdir("a/busy")
    os.rmdir("a/busy")' &
changer=$!
for i in {1..40}; do
	cluster_mount "b$i"
	stat --cached=always -c '%a %u:%g' "b$i" >>cached
	cluster_umount "b$i"
done
touch stop
wait "$changer"
if grep -q 'path walks will be slower' client-a.log; then
	skip "the root cannot be hidden here" "the cached permissions"
else
	is "$(sort -u cached)" "751 7:8" "the cached permissions are always the root's own"
fi
done_testing
