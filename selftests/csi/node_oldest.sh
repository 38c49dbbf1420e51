#!/bin/bash
# csi/node without TLS, and with clients that use no kernel feature that Linux 5.14 lacks.
# lane: long
# timeout: 600
CSI_PLAINTEXT=1 CLAUDEFS_TEST_KERNEL=5.14 exec "$T_TOP/selftests/csi/node.sh"
