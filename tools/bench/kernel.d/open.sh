# shellcheck shell=bash disable=SC2154 # kernel.sh sets the variables and sources this file
# open.sh - a known file is opened for reading and closed: with locks that all mounts see, and with -o local_lock=all, which saves the FLUSH
if kb_mount shared uring=off && kb_mount local uring=off,local_lock=all; then
	mkdir "$kb_dir"/shared/s "$kb_dir"/local/l
	for threads in 1 4; do
		kb_compare "open + close, $threads thread(s): local_lock=all, none" - "$bin/opbench open $threads $seconds $kb_dir/local/l" \
			"$bin/opbench open $threads $seconds $kb_dir/shared/s"
	done
else
	kb_skip "open" "$kb_why"
fi
