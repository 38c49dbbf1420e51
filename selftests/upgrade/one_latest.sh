#!/bin/bash
# upgrade/one, from the latest release.
# lane: long
# timeout: 900
# parallel: yes
UPGRADE_FROM=latest exec "$T_TOP/selftests/upgrade/one.sh"
