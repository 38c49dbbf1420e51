# shellcheck shell=bash
# wall_clock.sh: wall clocks that step, for single processes. Source it after tap.sh.
#
#   wall_begin               builds the shim, or skips the case
#   wall_step CLOCK DAYS     sets the error of a named clock, from -30 days on
#   wall_with CLOCK COMMAND  what the command starts follows that clock
wall_begin() {
	[ -z "${T_TLS-}" ] || skip_all "certificates need the right date"
	cc -shared -fPIC -o "$T_DIR/step.so" -x c - <<'EOF' || skip_all "this needs a C compiler"
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
/* The size of the file $DAYS is the error in days, plus 30. */
int clock_gettime(clockid_t clock, struct timespec *now)
{
	const int rc = (int)syscall(SYS_clock_gettime, clock, now);
	struct stat st;

	if (!rc && clock == CLOCK_REALTIME && !stat(getenv("DAYS"), &st))
		now->tv_sec += (st.st_size - 30) * 86400;
	return rc;
}
time_t time(time_t *result)
{
	struct timespec now;

	clock_gettime(CLOCK_REALTIME, &now);
	return result ? *result = now.tv_sec : now.tv_sec;
}
EOF
}
wall_step() { truncate -s $(($2 + 30)) "$T_DIR/$1.days"; }
wall_with() {
	DAYS=$T_DIR/$1.days LD_PRELOAD=$T_DIR/step.so \
		ASAN_OPTIONS=${ASAN_OPTIONS-}:verify_asan_link_order=0 "${@:2}"
}
