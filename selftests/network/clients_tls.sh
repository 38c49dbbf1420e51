#!/bin/bash
# clients.sh with TLS, whose handshake is itself a large message.
# lane: long
# timeout: 900
# parallel: yes
T_TLS=1
. "$T_TOP/selftests/network/clients.sh"
