#!/bin/bash
# databench reports the bytes that it transferred, and prints no result for missing or wrong data.
# lane: ci
# needs: nothing
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"

counts() { databench "$@" | cut -d' ' -f1,2; }
rejects() { # WHAT REGEX ARGUMENT...
	local output
	output=$(databench "${@:3}" 2>error)
	like "$? [$output] $(<error)" "^1 \[\] databench: .*$2" "$1"
}
files_read() { # ARGUMENT...: the sorted samples that an epoch reads, found by their access time
	find set -type f -exec touch -a -d @1 {} +
	databench "$@" epoch set >/dev/null
	find set -type f -atime -1 | sort
}

written=$(counts -n 510 populate set)
is "$written" "$(find set -type f -printf '%s\n' | awk '{sum += $1} END {print NR, sum}')" \
	"populate reports the files and bytes that it wrote"
like "$written" '^510 5[0-4][0-9]{6}$' "files average about 100 KiB"
is "$(counts -n 510 -s 7 epoch set)" "$written" "an epoch reads all of them"

read -r files bytes < <(counts -n 510 -s 7 -l 1 epoch set)
is "$(counts -n 510 -s 7 -k "$files" epoch set)" "$files $bytes" \
	"-k repeats the files of an epoch with a time limit"
if [ "$(files_read -n 1)" ]; then
	is "$(files_read -n 510 | wc -l)" 510 "an epoch visits every file"
	try "the seed selects the order" \
		test "$(files_read -n 510 -k 9 -s 1)" != "$(files_read -n 510 -k 9 -s 2)"
else
	skip "this file system does not record access times" "the order of an epoch"
fi

cp set/1/505 sample
truncate -s -1 set/1/505
rejects "a short sample fails the epoch" '505: read [0-9]+ bytes, expected' -n 510 epoch set
cp set/0/3 set/1/505
rejects "another sample's data fails it" '505: wrong data at offset 0' -n 510 epoch set
rm set/1/505
rejects "a missing sample fails it" '505: No such file' -n 510 epoch set
mv sample set/1/505
try "evict succeeds" databench evict set
is "$(counts -n 510 epoch set)" "$written" "and leaves the data intact"

is "$(counts -m 5 -b 2 save checkpoint) $(stat -c %s checkpoint*)" "1 5242880 5242880" \
	"save leaves one file of the requested size"
like "$(counts -m 5 -l 20 overwrite checkpoint)" '^[1-9][0-9]* [1-9][0-9]*$' \
	"overwrite makes progress"
is "$(counts -m 5 -b 3 read checkpoint)" "1 5242880" "read accepts the file, with any block size"
rejects "a short file fails the read" 'read 5242880 bytes, expected 6291456' -m 6 read checkpoint
rejects "a long file fails it" 'read 5242880 bytes, expected 4194304' -m 4 read checkpoint
dd if=/dev/zero of=checkpoint bs=4096 seek=1000 count=1 conv=notrunc status=none
rejects "a lost page fails it" 'wrong data at offset 4096000' -m 5 read checkpoint
rejects "write does not replace a file" 'File exists' -m 1 write checkpoint

for arguments in '' epoch 'scan set' '-n 0 epoch set' '-t 1x epoch set' '-n 1 -k 2 epoch set'; do
	# shellcheck disable=SC2086 # several words
	databench $arguments 2>/dev/null
	is $? 2 "usage error: databench $arguments"
done
done_testing
