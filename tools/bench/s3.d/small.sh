#!/bin/bash
# small.sh: all PUTs for many small files in cache mode with default settings, up to a flush.
. "$T_TOP/tools/bench/s3.d/lib.sh"

cluster_start 8G
tier_restart "${defaults[@]}"
cluster_mount a
user_dir a
"${as_user[@]}" /usr/bin/python3 - "$T_DIR/a" <<-'END' || exit 1
	import os, sys
	for i in range(100_000):
	    if i % 1000 == 0:
	        os.mkdir(f"{sys.argv[1]}/{i // 1000}")
	    with open(f"{sys.argv[1]}/{i // 1000}/{i}", "wb") as file:
	        file.write(os.urandom(16384))
END
tier flush a || exit 1
read -r puts blobs < <(tier_value 's["activity"]["requests"]["put"], s["blobs"]["count"]')
row "100,000 files of 16 KiB: $puts PUTs, $blobs of them blobs; to 50" "$puts" 50 '<=' 1
finish
