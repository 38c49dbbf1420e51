#!/bin/bash
# The installed libclaudefs: its header, symbols and dependencies, the example over TLS, and the
# API program beside a mount.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/library.sh"

cluster_real || skip_all "the library needs a server"
T_TLS=1
cluster_start
cluster_mount a
library_install
lib=$T_DIR/usr/lib/libclaudefs.so.1 header=$T_DIR/usr/include/claudefs/claudefs.h

is "$(cd usr/include && find . -type f)" ./claudefs/claudefs.h "only the public header is installed"
try "it is ISO C99" gcc -std=c99 -pedantic -Wall -Wextra -Werror -fsyntax-only -x c "$header"
try "it is ISO C++11" clang++-22 -std=c++11 -pedantic -Wall -Wextra -Werror -fsyntax-only -x c++ "$header"
is "$(nm -D --defined-only "$lib" | awk '$2 != "A" {print $3}' | sed -E 's/_1\.[0-9]+$/_1/' | sort)" \
	"$(sed -n 's/^[a-z0-9_]* \(claudefs_[a-z_]*\)(.*/\1@@CLAUDEFS_1/p' "$header" | sort)" \
	"the library exports the header's functions and nothing else"
dynamic() { objdump -p "$lib" | awk -v tag="$1" '$1 == tag && $2 !~ /^ld-/ {print $2}'; }
is "$(dynamic SONAME)" libclaudefs.so.1 "soname"
is "$(dynamic NEEDED | sed 's/\.so.*//' | sort | xargs)" "libc libgnutls libisal libjansson" "needed libraries"
lacks "no other library is linked in" ' [TU] (fuse_|io_uring_|libbpf_|mdb_|raft_)|no symbols' nm "$lib"
lacks "it neither exits nor handles signals" ' (_?exit|signal|sigaction)@' nm -Du "$lib"

library_build cat "$T_DIR/usr/share/doc/claudefs/examples/claudefs_cat.c"
mkdir a/dir tmp
export TMPDIR=$T_DIR/tmp
head -c 3000000 /dev/urandom >data
cp data a/dir/file
example() { ./cat "$CLUSTER_ADDR" "$@"; }
try "the example prints a file" cmp data <(example dir/file "$T_DIR/tls/client")
like "$(example /dir "$T_DIR/tls/client")" " 3000000 file" "and lists a directory"
is "$(example /none "$T_DIR/tls/client" 2>&1)" "/none: No such file or directory" "and reports a missing file"
like "$(example / 2>&1)" "^cannot reach $CLUSTER_ADDR: .*TLS" "a connection without credentials says why it fails"
is "$(ls tmp)" "" "temporary cache directories are removed"

library_build api "$T_TOP"/selftests/library/{api,api_*,check}.c
quietly() { "$@" 2>stderr; }
tap_from quietly ./api "$CLUSTER_ADDR" "$T_DIR/a" "$T_DIR/tls/client"
is "$(cat stderr)" "" "the library writes nothing to standard error"
cluster_end
done_testing
