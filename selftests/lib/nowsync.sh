# nowsync.sh: helpers for the cases about -o nowsync. Source it after cluster.sh.
# shellcheck shell=bash

cluster_real || skip_all "the bind mounts have no delegations"

nowsync_count() { # MOUNT KEY: a counter of the mount's status
	claudefs status --json "./$1" |
		json_print s "s['nowsync']['$2']"
}

nowsync_listing() { # DIR: every attribute of everything in it
	(cd "$1" && find . -printf '%p %i %y %m %n %U %G %s %A@ %T@ %C@ %l\n' | sort)
}

# Obtains the delegation, inode numbers and a space grant, so that what follows needs no server.
nowsync_prepare() { # DIR
	mkdir "$1" && echo >"$1/first" && rm "$1/first" && sync "$1"
}
