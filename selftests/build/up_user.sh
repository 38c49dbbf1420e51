#!/bin/bash
# After `make up`, with or without sudo, the user who typed it can write to the mount, and the
# suggested commands work. The README's variants work after a plain `make up`, and remove no data.
# lane: ci,long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/build/user_checkout.sh"

starts() { # typing|with_sudo SETTING...
	local out
	out=$("$@" scripts/up.sh)
	like "$? $out" "^0 .*mounted at mnt" "$*: make up" || exit
	suggestions_work "$out"
}
writes() { try "the user writes $1" as_user cp "$T_DIR/data" "$1"; }
is_intact() { as_user cmp "$T_DIR/data" "$1"; }

variants() { # typing|with_sudo
	starts "$1" SHARDS=4
	try "the user makes a project" as_user mkdir mnt/projects/one
	writes mnt/projects/one/file
	starts "$1" MIRROR=1
	writes mnt/mirrored/file
	try "it reaches the second site" wait_for 60 is_intact mnt2/mirrored/file
}
head -c 100k /dev/urandom >"$T_DIR/data"

starts typing
writes mnt/first
is "$(stat -c %u "/proc/$(<build/up/claudefsd.pid)")" $USER_ID "the server runs without root"
fails "a bad value is refused" "must be 0 or 1" typing NODES=3 TLS=yes scripts/up.sh
try "and stops nothing" is_intact mnt/first
starts typing NODES=3
is "$(pgrep -cx claudefsd)" 3 "three servers have replaced the single one"
writes mnt/second
starts typing NODES=1
try "the single server has kept its file" is_intact mnt/first
in_gate || variants typing
starts with_sudo NODES=3
try "so have the three, which root now runs" is_intact mnt/second
like "$(typing scripts/down.sh)" "using sudo.*down; the data stays" "make down then uses sudo"

rm -r build/up
chmod 600 "$T_DIR/dev/fuse"
starts typing # only root may open /dev/fuse
writes mnt/first
in_gate || variants with_sudo
done_testing
