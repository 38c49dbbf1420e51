#!/bin/bash
# The include graph of this tree runs one way, and check-includes.sh sees each kind of arrow that does not.
# lane: gate
# needs: nothing
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"

check() { "$T_TOP/scripts/check-includes.sh" "$@" 2>&1; }
put() { mkdir -p "tree/$(dirname "$1")" && printf '%s\n' "${@:2}" >"tree/$1"; }
refuses() { # FILE INCLUDE WHAT: a tree with this one bad line is refused, by file and line
	put "$1" '#include <stdio.h>' "$2"
	local out
	if out=$(check tree); then not_ok "$3" "accepted: $2"; else like "$out" "^$1:2: " "$3"; fi
	rm "tree/$1"
}

try "this tree" check
put include/claudefs/wire.h '#pragma once'
put user/base/log.h '#include <claudefs/wire.h>' '#include <string.h>'
put user/base/log.c '#include "log.h"' '#include "base/log.h"' '#  include "claudefs/wire.h"'
put server/store/store.h '#include "base/log.h"'
put user/net/tcp.h '#include "base/log.h"'
put server/main.c '#include "server/store/store.h"' '#include "probe.skel.h"' '#include HEADER'
put client/fs.h '#include "base/log.h"'
put tools/bench/main.c '#include "client/fs.h"' '#include "server/store/store.h"'
put selftests/lib/cluster.h '#include "server/store/store.h"' '#include "client/fs.h"'
try "a tree in which all run the right way" check tree
refuses include/claudefs/bad.h '#include "base/log.h"' "include must not include user"
refuses user/base/bad.c '#include "server/store/store.h"' "user must not include server"
refuses user/base/bad.c '#include "../../client/fs.h"' "nor client, on whatever path"
refuses server/bad.c '#include "client/fs.h"' "server must not include client"
refuses client/bad.c '#	include <server/store/store.h>' "client must not include server, in angle brackets either"
refuses client/bad.h '#include "selftests/lib/cluster.h"' "only selftests include selftests"
refuses server/bad.c '#include "base/nowhere.h"' "a quoted include that names no file"
put client/fuse/inode.h '#include "client/core/client.h"'
put client/core/client.h '#include "base/log.h"'
try "directories of the client stand on each other" check tree
refuses client/core/bad.c '#include "client/fuse/inode.h"' "a lower one must not include a higher one"
refuses user/base/bad.c '#include "net/tcp.h"' "nor in user"

put server/meta/meta.h '#include "server/meta/ops/ops.h"'
put server/meta/db/db.h '#include "server/meta/meta.h"' '#include "server/store/store.h"'
put server/meta/ops/ops.h '#include "server/meta/db/db.h"'
put server/node/node.h '#include "server/node/sharding/agent.h"'
put server/node/sharding/agent.h '#include "server/meta/ops/ops.h"'
try "nested folders follow their own order, and their parents' order" check tree
refuses server/meta/db/bad.c '#include "server/meta/ops/ops.h"' "a nested folder must not include a higher one"
refuses server/meta/ops/bad.c '#include "server/node/sharding/agent.h"' "nor one that is above its parent"
refuses server/meta/unlisted/bad.c '#include "server/meta/db/db.h"' "a folder that is not in the order includes no other"
refuses server/node/sharding/bad.c '#include "server/node/node.h"' \
	"a folder that does not follow '.' must not include its parent's files"

put server/config/config.h '#include "server/store/store.h"'
put server/offline/fsck_i.h '#include "server/node/node.h"'
put server/offline/offline.h '#include "server/config/config.h"'
put tools/claudefs/cmd.h '#include "server/offline/offline.h"' '#include "server/config/config.h"'
try "the command may include the configuration and offline.h" check tree
refuses tools/claudefs/bad.c '#include "server/store/store.h"' "but no other header of the server"
refuses tools/claudefs/s3/bad.c '#include "server/offline/fsck_i.h"' "not even of offline/, or from a folder"
refuses tools/mirror-agent/bad.c '#include "server/offline/offline.h"' "an exception holds only for its own ban"
refuses tools/mirror-agent/bad.c '#include "tools/claudefs/cmd.h"' "one prefix can have several bans"
refuses server/offline/offline.h '#include "server/store/store.h"' "a ban can name a single file"
put server/offline/offline.h '#pragma once'

put client/data/dirty/dirty.h 'return d->dirty.ranges.n && d->n_open == 1;'
put client/data/data_file.c 'd->n_open++;'
try "a part of client/data may name its own state" check tree
refuses client/data/read/bad.c 'return d->dirty.ranges.n;' "but not that of another part"
refuses client/data/bad.c 'g->dirty.bytes = 0;' "nor may the files above the parts"
refuses client/data/read/bad.c 'd->n_open--;' "a part does not change the inode's common members"
refuses client/data/lease/bad.c '#include "client/data/dirty/dirty.h"' "the parts have an order"

put server/one.c '#include "client/fs.h"'
put client/two.c '#include "server/store/store.h"'
is "$(check tree | grep -cE '^(server/one.c|client/two.c):1: ')" 2 "all violations are reported, not the first alone"
done_testing
