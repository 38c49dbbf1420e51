// SPDX-License-Identifier: MIT
/*
 * open_races.c - descriptors of a cached file behave like any others, whoever has opened them. TAP.
 *
 *	HERE=DIR OTHER=DIR open_races DIR [CHECK...]
 *
 * DIR lies on the mount at HERE, and OTHER is another mount of it. Each check first reads its file, so that the BPF
 * program answers the next open. In a race, readers keep opening the file while it is changed.
 */
#include "prog.h"

#include <limits.h>
#include <stdatomic.h>
#include <sys/file.h>

#define READERS 2
#define ROUNDS 12u
#define OPENS_PER_ROUND 12u
#define LARGE_BYTES (256 << 10) /* takes passthrough */

/* The path of this check's file on the other mount. */
static const char *remote(const char *name)
{
	static char path[2 * PATH_MAX];
	const char *here = getenv("HERE"), *other = getenv("OTHER");
	char cwd[PATH_MAX];

	EXPECT(getcwd(cwd, sizeof(cwd)) && here && other);
	snprintf(path, sizeof(path), "%s%s/%s", other, cwd + strlen(here), name);
	return path;
}

static void put(const char *path, uint64_t version, off_t offset)
{
	const int fd = (int)OK(open(path, O_WRONLY | O_CREAT, 0644));

	IS(pwrite(fd, &version, sizeof(version), offset), sizeof(version));
	OK(close(fd));
}

static uint64_t get(int fd, off_t offset)
{
	uint64_t version;

	IS(pread(fd, &version, sizeof(version), offset), sizeof(version));
	return version;
}

static uint64_t get_uncached(int fd)
{
	IS(posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED), 0);
	return get(fd, 0);
}

static off_t size_of(int fd)
{
	struct stat st;

	OK(fstat(fd, &st));
	return st.st_size;
}

/* Makes the file with version 1, and returns its second descriptor. */
static int open_warm(void)
{
	int fd;

	OK(chmod(".", 0755));
	put(remote("f"), 1, 0);
	fd = (int)OK(open("f", O_RDONLY));
	IS(get(fd, 0), 1);
	OK(close(fd));
	return (int)OK(open("f", O_RDONLY));
}

/* ---- a descriptor that is held ---- */

CHECK(write, "a descriptor sees remote writes, appends and truncations")
{
	const int fd = open_warm();

	put(remote("f"), 2, 0);
	IS(get(fd, 0), 2);
	put(remote("f"), 3, 8);
	IS(get(fd, 8), 3);
	OK(truncate(remote("f"), 4));
	IS(size_of(fd), 4);
}

CHECK(own_write, "... and those of its own mount")
{
	const int fd = open_warm();

	OK(truncate("f", 16));
	IS(get(fd, 8), 0);
	put("f", 2, 0);
	IS(get_uncached(fd), 2);
}

CHECK(mapping, "a mapping outlives its descriptor, and follows a remote write")
{
	const int fd = open_warm();
	const volatile uint64_t *version = mmap(NULL, 8, PROT_READ, MAP_SHARED, fd, 0);

	EXPECT(version != MAP_FAILED);
	OK(close(fd));
	IS(*version, 1);
	put(remote("f"), 2, 0);
	OK(unlink(remote("f")));
	IS(*version, 2);
}

static void read_removed(bool remotely)
{
	const int fd = open_warm();
	struct stat st;

	OK(unlink(remotely ? remote("f") : "f"));
	ERR(open("f", O_RDONLY), ENOENT);
	IS(get_uncached(fd), 1);
	OK(fstat(fd, &st));
	IS(st.st_nlink, 0);
	OK(close(fd));
}

CHECK(unlink, "a descriptor outlives a remote unlink")
{
	read_removed(true);
}

CHECK(own_unlink, "... and one on its own mount")
{
	read_removed(false);
}

/* ---- locks ---- */

static bool remote_can_lock(void)
{
	const int fd = (int)OK(open(remote("f"), O_RDWR));
	const bool can = !fcntl(fd, F_OFD_SETLK, &(struct flock){ .l_type = F_WRLCK }) &&
			 !flock(fd, LOCK_EX | LOCK_NB);

	OK(fcntl(fd, F_OFD_SETLK, &(struct flock){ .l_type = F_UNLCK }));
	OK(flock(fd, LOCK_UN));
	OK(close(fd));
	return can;
}

/* The kernel does not wait for RELEASE. */
static void await_unlocked(void)
{
	while (!remote_can_lock())
		usleep(10000);
}

CHECK(flock, "flock(2) belongs to one descriptor")
{
	const int first = open_warm(), second = (int)OK(open("f", O_RDONLY));

	OK(flock(first, LOCK_EX));
	ERR(flock(second, LOCK_EX | LOCK_NB), EWOULDBLOCK);
	OK(close(second));
	EXPECT(!remote_can_lock());
	OK(close(first));
	await_unlocked();
}

CHECK(ofd, "an OFD lock ends with its descriptor, while another is open")
{
	const int first = open_warm();

	OK(open("f", O_RDONLY));
	OK(fcntl(first, F_OFD_SETLK, &(struct flock){ .l_type = F_RDLCK }));
	EXPECT(!remote_can_lock());
	OK(close(first));
	await_unlocked();
}

CHECK(posix, "closing any descriptor releases the process's locks")
{
	const int earlier = open_warm(), locking = (int)OK(open("f", O_RDONLY));
	const struct flock lock = { .l_type = F_RDLCK };

	OK(fcntl(locking, F_SETLK, &lock));
	OK(close(earlier));
	EXPECT(remote_can_lock());
	OK(fcntl(locking, F_SETLK, &lock));
	EXPECT(!remote_can_lock());
	OK(close((int)OK(open("f", O_RDONLY))));
	OK(close((int)OK(open("f", O_RDONLY))));
	await_unlocked();
}

/* ---- races ---- */

static struct history {
	_Atomic uint64_t begun, done, opens;
	atomic_bool stop;
} *history;

/* What a reader found, between the end of change @since and the beginning of @until. */
struct sighting {
	uint64_t since, until;
	int open_error;
	uint64_t version;
	off_t size;
};

struct race {
	void (*change)(uint64_t version);
	void (*check)(const struct sighting *s);
};

static void read_on(const struct race *race, bool uncached)
{
	OK(setuid(NOBODY));
	while (!history->stop) {
		struct sighting s = { .since = history->done };
		const int fd = open("f", O_RDONLY);

		s.open_error = fd < 0 ? errno : 0;
		if (fd >= 0) {
			s.version =
				uncached && history->opens % 4 == 0 ? get_uncached(fd) : get(fd, 0);
			s.size = size_of(fd);
			OK(close(fd));
		}
		s.until = history->begun;
		race->check(&s);
		history->opens++;
		usleep(1000);
	}
	_exit(0);
}

static void run(struct race race)
{
	int status;

	history = mmap(NULL, sizeof(*history), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS,
		       -1, 0);
	EXPECT(history != MAP_FAILED);
	history->begun = history->done = 1;
	OK(close(open_warm()));
	for (int i = 0; i < READERS; i++)
		if (!OK(fork()))
			read_on(&race, i % 2);
	for (uint64_t version = 2; version < 2 + ROUNDS && !history->stop; version++) {
		const uint64_t goal = history->opens + OPENS_PER_ROUND;

		while (history->opens < goal && !history->stop) {
			history->stop = waitpid(-1, &status, WNOHANG) != 0;
			usleep(2000);
		}
		history->begun = version;
		race.change(version);
		history->done = version;
	}
	EXPECT(!atomic_exchange(&history->stop, true));
	while (wait(&status) > 0)
		IS(status, 0);
}

/* A read during a change of its page may return anything. */
static void check_version(const struct sighting *s)
{
	IS(s->open_error, 0);
	if (s->since == s->until)
		IS(s->version, s->since);
}

static void overwrite(uint64_t version)
{
	put(remote("f"), version, 0);
}

CHECK(race_write, "opens race with remote writes")
{
	run((struct race){ overwrite, check_version });
}

static void replace(uint64_t version)
{
	char from[2 * PATH_MAX];

	snprintf(from, sizeof(from), "%s", version % 3 ? remote("new") : "new");
	put(from, version, 0);
	OK(rename(from, version % 3 ? remote("f") : "f"));
}

static void check_replaced(const struct sighting *s)
{
	IS(s->open_error, 0);
	EXPECT(s->version >= s->since && s->version <= s->until);
}

CHECK(race_unlink, "opens race with the file's replacement, on either mount")
{
	run((struct race){ replace, check_replaced });
}

static void resize(uint64_t version)
{
	OK(truncate(version % 3 ? remote("f") : "f", version % 2 ? 8 : LARGE_BYTES));
}

static void check_size(const struct sighting *s)
{
	IS(s->open_error, 0);
	if (s->since != s->until)
		return;
	IS(s->version, 1);
	IS(s->size, s->since % 2 ? 8 : LARGE_BYTES);
}

CHECK(race_truncate, "opens race with truncations, into and out of passthrough")
{
	run((struct race){ resize, check_size });
}

static void toggle_mode(uint64_t version)
{
	OK(chmod(remote("f"), version % 2 ? 0644 : 0600));
}

static void check_permission(const struct sighting *s)
{
	if (s->since == s->until)
		IS(s->open_error, s->since % 2 ? 0 : EACCES);
	else
		EXPECT(!s->open_error || s->open_error == EACCES);
}

CHECK(race_chmod, "opens race with remote changes of the mode")
{
	run((struct race){ toggle_mode, check_permission });
}

static void write_locked(uint64_t version)
{
	const int fd = (int)OK(open("f", O_RDONLY));

	OK(flock(fd, LOCK_EX));
	EXPECT(!remote_can_lock());
	put("f", version, 0);
	OK(close(fd));
	await_unlocked();
}

CHECK(race_lock, "opens race with locks and local writes")
{
	run((struct race){ write_locked, check_version });
}

int main(int argc, char **argv)
{
	return run_checks(argc, argv);
}
