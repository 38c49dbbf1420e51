# local.sh: a directory of the local file system, mounted directly or through bindfs.
# shellcheck shell=bash disable=SC2154 # measure.sh sets the variables

# Without a journal, ext4 skips recently freed inodes one by one, which slows down creation.
# The T attribute places each new subdirectory, and so each job, in block groups of its own.
spread_subdirectories() { chattr +T "$1" 2>/dev/null || true; }

local_start() { spread_subdirectories "$state/data"; }

local_mount() {
	if [ "$1" = bindfs ]; then
		start_client bindfs -f "$state/data" "$mnt"
	else
		mount --bind "$state/data" "$mnt"
	fi
}
