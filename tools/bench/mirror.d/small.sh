#!/bin/bash
# small.sh: the first copy of small files, from `mirror add` on, beside rsync. Each runs once.
. "$T_TOP/tools/bench/mirror.d/lib.sh"

sites_start $((FILES / 32))
claudefs volume create a/v || exit 1
python3 - "$FILES" <<-'END' && claudefs sync a || exit 1
	import os, sys
	for i in range(int(sys.argv[1])):
	    if i % 500 == 0:
	        os.mkdir(f"a/v/{i // 500}")
	    with open(f"a/v/{i // 500}/{i}", "wb") as file:
	        file.write(os.urandom(1024 << i % 5))
END
rsync_start
copy_us=$(elapsed_us first_copy v) && same_totals a/v b/v || exit 1
rsync_us=$(elapsed_us rsync_copy v copy) && same_totals a/v b/copy || exit 1
row "rsync of $FILES files to a first copy: $((rsync_us / 1000)) ms to $((copy_us / 1000))" \
	"$rsync_us" "$copy_us" '>=' 3
sites_stop
