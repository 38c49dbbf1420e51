#!/bin/bash
# A listing that lacks another mount's cached writes does not shrink a file that is opened meanwhile.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_start
cluster_mount writer writeback_delay=3600
cluster_mount reader
mkdir writer/dir
exec 3>writer/dir/file
printf %10000s "" >&3
size=$(python3 "$T_TOP/selftests/outages/late_listing.py" reader/dir file 3>&-)
if [ $? = 77 ]; then
	skip "no userfaultfd, or no permission events of fanotify" "the kernel keeps the size"
else
	is "$size" 10000 "the kernel keeps the size"
fi
exec 3>&-
cluster_end
done_testing
