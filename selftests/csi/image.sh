#!/bin/bash
# A program starts in an image, also if this machine has one of its libraries in an unusual place.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"

command -v umoci >/dev/null || skip_all "this needs umoci, which scripts/kubernetes.sh fetch installs"

mkdir elsewhere
echo 'const char *word(void) { return "found"; }' | cc -shared -fPIC -xc - -o elsewhere/libword.so || exit 1
cc -xc - -o speak -Lelsewhere -lword <<'END' || exit 1
#include <stdio.h>
const char *word(void);
int main(void) { return puts(word()) < 0; }
END

out=$(LD_LIBRARY_PATH=$T_DIR/elsewhere "$T_TOP/scripts/image.sh" image.tar test "$T_DIR/speak" 2>&1)
like "$? $out" '^0 .*libword\.so is in no package' "the image is made, and names a library whose licence it lacks"
mkdir oci && tar -C oci -xf image.tar
try "it unpacks" umoci raw unpack --image oci:test root
is "$(chroot root /usr/bin/speak 2>&1)" found "the program starts in it"
try "the C library has its package record" test -s root/var/lib/dpkg/status.d/libc6
done_testing
