#!/bin/bash
# upgrade/one, from the third release.
# lane: long
# timeout: 1800
# parallel: yes
UPGRADE_FROM=third exec "$T_TOP/selftests/upgrade/one.sh"
