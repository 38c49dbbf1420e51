#!/bin/bash
# rename.sh: the IP traffic, in both directions, of the round after a tree is renamed.
. "$T_TOP/tools/bench/mirror.d/lib.sh"

sites_start "$RENAME_MIB"
claudefs volume create a/v && large_files a/v/old/tree "$RENAME_MIB" && first_copy v || exit 1
before=$(mirror_link_bytes)
mv a/v/old/tree a/v/new && claudefs mirror sync a/v || exit 1
sent=$(($(mirror_link_bytes) - before))
diff -r a/v b/v || exit 1
row "renaming a tree of $RENAME_MIB MiB sends $sent bytes; in MiB" "$sent" $((1 << 20)) '<=' 1
sites_stop
