#!/bin/bash
# upgrade/features, with the released servers and agents killed under load.
# lane: long
# upgrade: 0.3,0.4,0.5
# timeout: 1800
# parallel: yes
UPGRADE_HOW="kill" exec "$T_TOP/selftests/upgrade/features.sh"
