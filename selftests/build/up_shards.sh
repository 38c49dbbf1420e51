#!/bin/bash
# `make up SHARDS=n` spreads directories over n shards, with one server or three and TLS.
# lane: long
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"

export UP=$T_DIR/one MNT=$T_DIR/mnt BIN=$T_BIN
up() { "$T_TOP/scripts/up.sh" 2>&1; }
down() { "$T_TOP/scripts/down.sh" 2>&1; }
shards_used() { claudefs volume ls --json mnt | grep -oE '"shard": *[0-9]+' | sort -u | wc -l; }
spreads() { # SHARDS
	local i
	like "$(SHARDS=$1 up)" "mounted at.*shards: +$1;" "$1 shards start"
	for ((i = 0; i < 3 * $1; i++)); do mkdir mnt/projects/$i && echo $i >mnt/projects/$i/file; done
	is "$(shards_used)" "$1" "directories spread over all"
	like "$(down)" "^down" "all stop"
	like "$(SHARDS=2 up)" "mounted at.*shards: +$1;" "a lower number removes no shard"
	is "$(sort -n mnt/projects/*/file)" "$(seq 0 $((i - 1)))" "the files are still there"
	like "$(down)" "^down" "all stop again"
}
cleanup down

like "$(SHARDS=65 up)" "must be 1 to 64" "too many shards are refused"
spreads 4
export UP=$T_DIR/three CLAUDEFS_TLS=$T_DIR/three/tls/admin NODES=3 TLS=1
spreads 3
done_testing
