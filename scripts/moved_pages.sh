#!/bin/bash
# moved_pages.sh DIR: for each line of docs/moved.txt, writes a page into the installed manual in
# DIR that links to the new place. So the paths that earlier releases have installed stay valid.
set -eu
umask 022
grep -v '^#' "$(dirname "$0")/../docs/moved.txt" | while read -r old new; do
	mkdir -p "$1/${old%/*}"
	printf 'The page %s is now part of\n[%s](../%s).\n' "$old" "${new%#*}" "$new" >"$1/$old"
done
