#!/bin/bash
# A mount reads the drives of its own machine directly. When one hangs, later reads use other replicas.
# lane: long
# timeout: 300
# parallel: yes
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"
# shellcheck source=selftests/gray/faults.sh
. "$T_TOP/selftests/gray/faults.sh"
# shellcheck source=selftests/lib/servers.sh
. "$T_TOP/selftests/lib/servers.sh" # again, for servers on loopback
# shellcheck source=selftests/lib/direct.sh
. "$T_TOP/selftests/lib/direct.sh"

read_all() { dd if=a/f bs=128K iflag=direct status=none | cmp - data; }

cleanup gray_unplug
servers_begin
server_format() { gray_format "$1"; }
servers_three
cleanup gray_disk 1 0
cluster_read_opts() { :; }
cluster_mount a
head -c 256M /dev/urandom >data
try "a file is written" dd if=data of=a/f bs=4M conv=fsync status=none
try "... and read" read_all
try "... from the drives" direct_exceeds a reads_local 0

gray_disk 1 $GRAY_HANG
read_all >first.log 2>&1 &
first=$!
try "the drive is taken out of service" wait_for 30 gray_says "target 1 of .* out of service"
read_all >second.log 2>&1 &
second=$!
try "a later reader ends while it hangs" wait_for 60 tap_gone $second
gray_disk 1 0
wait $first && wait $second
is $? 0 "both readers get the right data"
cluster_umount a
servers_stop
cluster_end
done_testing
