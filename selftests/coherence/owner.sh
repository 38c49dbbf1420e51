#!/bin/bash
# After a chown on another mount, the owner's rights pass to the new owner without a stat(2).
# lane: gate
# timeout: 300
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

[ "$(id -u)" = 0 ] || skip_all "changing owners needs root"

call() { # DIR UID PERL: prints the error; the usual tools would call stat(2) first
	(cd "$1" && setpriv --reuid "$2" --regid "$2" --clear-groups \
		perl -U -e "\$_ = 'entry'; print(($3) ? 'done' : \$!)")
}
check() { # MOUNT MAKER PERL: the call is about the entry $_
	local uid dir
	for uid in 1001 1002; do
		dir=dir$((++dirs)) # frequent recalls would stop the caching of a shared one
		mkdir -m 1777 "$1/$dir"
		"$2" "$1/$dir/entry"
		chown 1001 "$1/$dir/entry"
		stat "b/$dir/entry" >/dev/null
		chown 1002 "$1/$dir/entry"
		is "$(call "b/$dir" $uid "$3")" "${expected[uid]}" "$1: $2, then $3 as $uid"
	done
}
written() { echo data >"$1"; }

dirs=0 expected=([1001]="Operation not permitted" [1002]="done")
cluster_start
cluster_mount a
cluster_mount b allow_other
cluster_mount n nowsync
for mount in a n; do
	check $mount touch unlink
	check $mount written unlink
	check $mount mkdir rmdir
	check $mount touch "rename(\$_, 'moved')"
	check $mount touch "chmod(0600, \$_)"
	check $mount mkdir "chmod(0700, \$_)"
	check $mount touch "utime(1, 1, \$_)"
done
cluster_end
done_testing
