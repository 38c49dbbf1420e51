# copy.sh: a part of ../knfsd.sh. Server-side copy, reservations, and set-id bits.
# shellcheck shell=bash

traffic() { awk '$1 == "xprt:" {xprt = 1} xprt && $1 ~ /^[A-Z_]+:$/ {n += $5 + $6} END {print n}' /proc/self/mountstats; }
copy_range() { # FROM TO: in place
	python3 -c "import os
a, b = os.open('$1', os.O_RDONLY), os.open('$2', os.O_WRONLY | os.O_CREAT, 0o644)
while os.copy_file_range(a, b, 1 << 30):
    pass"
}
data_requests() { echo $(($(knfsd_count p READ) + $(knfsd_count p READ_PLUS) + $(knfsd_count p WRITE))); }

head -c 33M /dev/urandom >a/original
before=$(traffic) requests=$(data_requests)
try "COPY of 33 MiB" copy_range p/original p/copy
bytes=$(($(number traffic) - before))
is "$(data_requests)" "$requests" "it sends no READ or WRITE"
try "and $bytes bytes in all" test "$bytes" -gt 0 -a "$bytes" -lt 65536
try "the native mount reads the copy" cmp a/original a/copy

available=$(df --output=avail -B1M p | tail -n 1)
try "ALLOCATE of all but 256 MiB" fallocate -l "$((available - 256))M" p/all
like "$(fallocate -l 1G a/more 2>&1)" "No space left" "the native mount cannot have that space"
like "$(fallocate -l 1G p/more 2>&1)" "No space left" "nor can another ALLOCATE"
try "the reserved range is written" dd if=a/original of=p/all bs=1M count=2 conv=notrunc,fsync
rm a/{original,copy,all,more}
has_space() { [ "$(df --output=avail -B1M a | tail -n 1)" -gt 1024 ]; }
wait_for 30 has_space

echo text >a/setuid && chmod 4777 a/setuid
setpriv --reuid 1001 --regid 1001 --clear-groups fallocate -p -l 2 p/setuid
is "$(stat -c %a a/setuid)" 777 "DEALLOCATE by a user clears the set-uid bit"
echo other >a/source && chmod 4777 a/setuid
setpriv --reuid 1001 --regid 1001 --clear-groups bash -c "$(declare -f copy_range); copy_range p/source p/setuid"
is "$(stat -c %a a/setuid) $(cat a/setuid)" "777 other" "so does COPY"
