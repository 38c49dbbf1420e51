#!/bin/bash
# An object that flash cannot read stops neither uploads nor recovery points, and a flush reports it.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"

image() { awk '$1 == "path" { print $3 }' claudefsd.conf; }
restore() { # NAME [OPTION]
	printf '[server]\nlisten = 127.0.0.1:9512\nstate_dir = %s\n[target.0]\npath = %s\n' \
		"$T_DIR/$1" "$T_DIR/$1.img" >"$1.conf"
	tier_section >>"$1.conf"
	tier restore --config "$1.conf" --size 256M --take-over --no-owner-check "${@:2}" 2>&1
}

s3_start fake
cluster_start 256M
cluster_mount a
for name in lasting passing; do
	# shellcheck disable=SC2094 # tier_bytes uses only the name
	{ echo "b-$name-spot" && tier_bytes $name 200000; } >$name
	dd if=$name of=a/$name bs=1M conv=fsync status=none
done
cluster_umount a
cluster_stop
for name in lasting passing; do try "a $name fault" cluster_flip "$(image)" b-$name-spot; done
cluster_restart
cluster_mount a

for mode in tiered cache; do
	tier_restart "mode = $mode"
	tier_write a/$mode 1
	fails "$mode: a flush reports it" "cannot be read from flash; the rest" tier flush a
done
try "one block reads again" cluster_flip "$(image)" c-passing-spot
fails "a flush still reports the other" "cannot be read from flash" tier flush a
cluster_umount a
cluster_stop

like "$(restore refused)" "damaged: /lasting.* of 1 files .*--force" "a restore names the lost file"
like "$(restore forced --force)" "restored" "and restores the rest"
"$T_BIN/claudefsd" --config forced.conf 2>forced.log &
cleanup stop_pid $!
CLUSTER_ADDR=127.0.0.1:9512
try "its server starts" wait_for 30 tier_health_says "health +data_lost"
cluster_mount a
for mode in tiered cache; do try "the file '$mode' is back" tier_verify a/$mode 1; done
try "so is the one that was misread" cmp passing a/passing
fails "the lost one gives an error" "Input/output error" cat a/lasting
cluster_umount a
done_testing
