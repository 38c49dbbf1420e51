#!/bin/bash
# `make up NODES=3` starts a cluster, restarts what is missing, and keeps its data; also with TLS=1.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"

export UP=$T_DIR/up MNT=$T_DIR/mnt BIN=$T_BIN
up() { "$T_TOP/scripts/up.sh" 2>&1; }
down() { "$T_TOP/scripts/down.sh" 2>&1; }
healthy() { "$T_BIN/claudefs" health 127.0.0.1:9512; }
[ "$T_ISOLATED" != net ] || ip link set lo up
cleanup down

like "$(NODES=2 up)" "NODES=2: must be 1, or 3 to 7" "two servers are refused"
like "$(NODES=3 up)" "^mounted at" "three are started"
try "they are healthy" wait_for 60 healthy
head -c 9M /dev/urandom >data
try "a file is stored" dd if=data of=mnt/data conv=fsync bs=1M
like "$(up)" "^already up" "a second call changes nothing"
like "$(NODES=1 up)" "make up NODES=3 brings back.*mounted at" "another size has its own files"
like "$(NODES=3 up)" "mounted at" "the three come back"

read -r pid <up/node2/claudefsd.pid
kill -KILL "$pid"
like "$(up)" "^mounted at" "a dead server is started again"
try "and rejoins" wait_for 60 healthy

like "$(down)" "^down" "all stop"
is "$(pgrep -c claudefs)" 0 "no process is left"
like "$(up)" "^mounted at" "the cluster starts again without NODES"
try "with the file" cmp data mnt/data
like "$(TLS=1 up)" "run make down first" "TLS cannot be switched on while it runs"
like "$(down)" "^down" "and stops"

like "$(TLS=1 up)" "tls: +tcp, (AES|CHACHA)" "TLS=1 starts it with TLS"
try "with the file" cmp data mnt/data
like "$(healthy 2>&1)" "speaks only TLS" "and refuses plaintext"
like "$(up)" "^already up.*status --tls" "the choice is remembered"
like "$(down)" "^down" "and it stops"
like "$(UP=$T_DIR/one TLS=1 up)" "tls: +tcp, (AES|CHACHA)" "TLS=1 works with one server"
like "$(UP=$T_DIR/one down)" "^down" "which stops"
done_testing
