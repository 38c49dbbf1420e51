#!/bin/bash
# cluster/readme on servers with a second disk for the journal.
# lane: long
# parallel: yes
# timeout: 600

GUIDE_JOURNAL=1 exec "$T_TOP/selftests/cluster/readme.sh"
