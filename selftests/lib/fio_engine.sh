# shellcheck shell=bash
# Sourced by a case with `net: host`: builds the fio engine, which downloads fio's headers, and then
# restarts the case without the network.
if [ "$T_ISOLATED" != net ]; then
	env -u MAKEFLAGS make -s -C "$T_TOP" VARIANT=release fio-engine >&2 || exit
	[ -z "$T_ISOLATED" ] || T_ISOLATED=net exec unshare --net "$0"
fi
