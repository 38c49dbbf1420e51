#!/bin/bash
# `encryption = required` refuses what is not on LUKS2. encryption/luks has real LUKS devices.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/encryption/lib.sh"

# The host's own drive may be encrypted, but ClaudeFS and tmpfs never count as that.
cluster_start 256M
cluster_mount a
mkdir b memory
mount -t tmpfs memory memory
cleanup umount -l "$T_DIR/memory"
fails "a mount refuses a plain cache" 'cache directory .* is not on LUKS2' \
	cfs mount -o "encryption=required,cachedir=$T_DIR/a/cache" "$CLUSTER_ADDR" b
cluster_mount b "encryption=required,cachedir=$T_DIR/memory/cache"
try "it accepts a cache in memory" touch b/file
cluster_end

sed -i "s|^state_dir.*|state_dir = $T_DIR/memory/state\nencryption = required|" claudefsd.conf
refusal='state directory .* is not on LUKS2'
fails "a server refuses a plain state directory" "$refusal" "$T_BIN/claudefsd" --config claudefsd.conf
fails "so does its check" "$refusal" "$T_BIN/claudefsd" --config claudefsd.conf --check-config
fails "so does a recovery" "$refusal" cfs cluster recover --config claudefsd.conf --yes
try "nothing was written there" is_absent memory/state
sed -i 's/= required/= yes/' claudefsd.conf
fails "another value is an error" 'optional or required' "$T_BIN/claudefsd" --config claudefsd.conf
done_testing
