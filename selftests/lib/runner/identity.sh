#!/bin/sh
# identity.sh DIR: writes the user, group and host name files that tests see instead of this
# machine's. System accounts stay, because packaged programs need them. DIR may be /etc.
set -eu
for file in passwd group; do
	accounts=$(grep -E '^[^:]*:[^:]*:([0-9]{1,3}|65534):' /etc/$file)
	[ $file = passwd ] || accounts=$(echo "$accounts" | sed 's/[^:]*$//')
	echo "$accounts" >"$1/$file"
done
rm -f "$1/hosts" "$1/nsswitch.conf"
printf '%s\n' '127.0.0.1 localhost' '127.0.1.1 testhost' '::1 localhost' >"$1/hosts"
printf '%s: files\n' passwd group shadow hosts services protocols rpc netgroup >"$1/nsswitch.conf"
