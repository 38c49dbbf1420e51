#!/bin/sh
# SPDX-License-Identifier: MIT
# A systemd.generator(7) that orders the ClaudeFS mounts of fstab after a server on this machine.
# At shutdown they can then store their dirty data before that server stops.
set -eu

# Without _netdev a mount precedes local-fs.target, which the server needs: that would be a cycle.
findmnt --fstab --tab-file "${SYSTEMD_FSTAB:-/etc/fstab}" --types claudefs --options _netdev \
	--noheadings --raw --output TARGET | while read -r escaped; do
	target=$(/usr/bin/printf %b "$escaped") # the shell's own printf lacks \xHH
	unit=$(systemd-escape --path --suffix=mount -- "$target") || continue
	mkdir -p "$1/$unit.d"
	printf '[Unit]\nAfter=local-fs.target claudefsd.service\n' >"$1/$unit.d/claudefs.conf"
done
