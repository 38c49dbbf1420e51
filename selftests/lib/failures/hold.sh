# shellcheck shell=bash
# hold.sh - holds a command up in a library call. Source it after tap.sh.
#
#   hold_begin               builds the shim, or skips the case
#   hold_start CALL ARG...   starts `claudefs ARG...` as $hold_pid, with its output in held.log. Its
#                            threads wait in CALL: fwrite, fsync or mkdtemp. With NO_TMPFILE=1, no
#                            file system has O_TMPFILE. The file `ports` lists its connections.
#   hold_has COUNT           whether that many threads wait
#   hold_finish REGEX WHAT   lets it go on, and matches its exit status and output
hold_begin() {
	cc -shared -fPIC -o "$T_DIR/hold.so" -x c - <<'EOF' || skip_all "this needs a C compiler"
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#define NEXT(name) ((__typeof__(&name))dlsym(RTLD_NEXT, #name))
static void note(const char *path, int number)
{
	const int fd = open(path, O_WRONLY | O_CREAT | O_APPEND, 0600);

	dprintf(fd, "%d\n", number);
	close(fd);
}
static void hold(const char *call)
{
	if (strcmp(call, getenv("HOLD")) || !access("go", F_OK))
		return;
	note("held", 0);
	while (access("go", F_OK))
		usleep(20000);
}
size_t fwrite(const void *data, size_t size, size_t count, FILE *file)
{
	const size_t done = NEXT(fwrite)(data, size, count, file);

	if (size > 4096)
		hold("fwrite");
	return done;
}
int fsync(int fd)
{
	hold("fsync");
	return NEXT(fsync)(fd);
}
char *mkdtemp(char *name)
{
	hold("mkdtemp");
	return NEXT(mkdtemp)(name);
}
int connect(int fd, const struct sockaddr *to, socklen_t len)
{
	note("ports", ntohs(((const struct sockaddr_in *)to)->sin_port));
	return NEXT(connect)(fd, to, len);
}
int openat(int directory, const char *path, int flags, ...)
{
	if ((flags & O_TMPFILE) != O_TMPFILE || !getenv("NO_TMPFILE"))
		return NEXT(openat)(directory, path, flags, 0600);
	errno = EOPNOTSUPP;
	return -1;
}
__typeof__(openat) openat64 __attribute__((alias("openat")));
EOF
}
hold_start() {
	rm -f go
	: >held
	: >ports
	HOLD=$1 LD_PRELOAD=$T_DIR/hold.so ASAN_OPTIONS=${ASAN_OPTIONS-}:verify_asan_link_order=0 \
		"$T_BIN/claudefs" "${@:2}" >held.log 2>&1 </dev/null &
	hold_pid=$!
	cleanup touch "$T_DIR/go"
}
hold_has() { [ "$(wc -l <held)" = "$1" ]; }
hold_finish() {
	local status=0
	touch go
	wait "$hold_pid" || status=$?
	like "$status $(cat held.log)" "$1" "$2"
}
