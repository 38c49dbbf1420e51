# shellcheck shell=bash
# mirror_faults.sh: mirror.sh, and helpers for cases in which rounds fail. Source it after tap.sh.
. "$T_TOP/selftests/lib/mirror.sh"

random_file() { dd if=/dev/urandom of="$1" bs=1M count="$2" conv=fsync status=none; } # PATH MIB

expect_status() { # DIR KEY REGEX WHAT
	if wait_for 90 mirror_has "$1" "$2" "$3"; then
		ok "$4"
	else
		not_ok "$4" "$(claudefs mirror status "$1" 2>&1)"
	fi
}

expect_sync() { # FROM TO WHAT
	is "$(claudefs mirror sync "$1" 2>&1 >/dev/null && mirror_diff "$1" "$2")" "" "$3"
}

# FROM TO WHAT: the same after a fault, which a sync reports for as long as it lasts.
expect_recovery() {
	wait_for 90 claudefs mirror sync "$1" || not_ok "$3: sync" "$(claudefs mirror status "$1")"
	mirror_same "$@"
}

expect_failure() { # FROM TO REGEX WHAT
	refused "$3" "$4" claudefs mirror sync "$1"
	expect_status "$2" error "$3" "the other end shows that too"
}
