// SPDX-License-Identifier: MIT
/*
 * mappings DIR [CHECK]... - a mapping is one of the file that the program opened, whichever path
 * its data takes. These checks hold on a plain mount and through a gate. TAP.
 */
#include "prog.h"

#include <limits.h>
#include <linux/userfaultfd.h>
#include <poll.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>

#define MIB ((size_t)1 << 20)
#define HUGE_BYTES (2 * MIB)
#define FILE_BYTES (8 * MIB)
#define FEATURE_WP_ASYNC (1u << 15) /* Linux 6.7 */

static size_t page_bytes(void)
{
	return (size_t)sysconf(_SC_PAGESIZE);
}

/* Written in one call, which gives a cache on XFS or ext4 its largest folios. */
static int make_file(const char *name, size_t bytes)
{
	const int fd = (int)OK(open(name, O_RDWR | O_CREAT | O_EXCL, 0700));
	char *content = malloc(bytes);

	EXPECT(content);
	memset(content, 'x', bytes);
	IS(write(fd, content, bytes), bytes);
	free(content);
	return fd;
}

static char *map_file(int fd, size_t bytes, int flags)
{
	char *at = mmap(NULL, bytes, PROT_READ | PROT_WRITE, flags, fd, 0);

	EXPECT(at != MAP_FAILED);
	return at;
}

/* Whether a line of /proc/PID/maps has the name and the inode of the file. */
static bool is_mapped(pid_t pid, const char *name)
{
	char path[PATH_MAX], line[PATH_MAX + 128], ino[32];
	bool found = false;
	FILE *maps;

	snprintf(path, sizeof(path), "/proc/%d/maps", (int)pid);
	maps = fopen(path, "re");
	EXPECT(maps && realpath(name, path));
	snprintf(ino, sizeof(ino), " %llu ", (unsigned long long)ino_of(name));
	while (fgets(line, sizeof(line), maps))
		found |= strstr(line, path) && strstr(line, ino);
	OK(fclose(maps));
	return found;
}

CHECK(named, "/proc names the file after its descriptor is closed")
{
	const int fd = make_file("f", MIB);
	const char *at = map_file(fd, MIB, MAP_SHARED);
	struct stat st;
	char link[64];

	OK(close(fd));
	EXPECT(is_mapped(getpid(), "f"));
	snprintf(link, sizeof(link), "/proc/self/map_files/%" PRIxPTR "-%" PRIxPTR, (uintptr_t)at,
		 (uintptr_t)(at + MIB));
	OK(stat(link, &st));
	IS(st.st_ino, ino_of("f"));
	IS(st.st_dev, stat_of("f").st_dev);
}

CHECK(locks, "the flock of an open file lasts as long as its own mappings, and no longer")
{
	const int fd = make_file("f", MIB), other = (int)OK(open("f", O_RDWR));
	char *at = map_file(fd, MIB, MAP_SHARED);

	map_file(other, MIB, MAP_SHARED);
	OK(flock(fd, LOCK_EX));
	OK(close(fd));
	poll(NULL, 0, 300); /* a RELEASE would be sent in the background */
	ERR(flock(other, LOCK_EX | LOCK_NB), EWOULDBLOCK);
	OK(munmap(at, MIB));
	OK(flock(other, LOCK_EX));
}

CHECK(removed, "MADV_REMOVE punches a hole in the file")
{
	const int fd = make_file("f", MIB);
	char *at = map_file(fd, MIB, MAP_SHARED);

	OK(close(fd));
	OK(madvise(at, MIB / 2, MADV_REMOVE));
	IS(at[MIB / 2 - 1], 0);
	IS(at[MIB / 2], 'x');
	OK(msync(at, MIB, MS_SYNC));
	IS(stat_of("f").st_blocks, MIB / 2 / 512);
}

CHECK(remapped, "remap_file_pages maps another page of the file")
{
	const int fd = make_file("f", MIB);
	char *at = map_file(fd, MIB, MAP_SHARED), byte;

	OK(syscall(SYS_remap_file_pages, at, page_bytes(), 0, 3, 0));
	*at = 'r';
	IS(pread(fd, &byte, 1, (off_t)(3 * page_bytes())), 1);
	IS(byte, 'r');
}

CHECK(grown, "mremap grows a mapping in place")
{
	const int fd = make_file("f", 2 * MIB);
	char *at = map_file(fd, 2 * MIB, MAP_SHARED);

	OK(munmap(at + MIB, MIB));
	EXPECT(mremap(at, MIB, 2 * MIB, 0) == at);
	IS(at[2 * MIB - 1], 'x');
}

CHECK(locked, "mlock locks a mapping")
{
	char *at = map_file(make_file("f", MIB), MIB, MAP_SHARED);

	OK(mlock(at, MIB));
	ERR(madvise(at, MIB, MADV_DONTNEED), EINVAL);
	IS(*at, 'x');
}

CHECK(tracked, "a mapping can be used while userfaultfd tracks writes to it")
{
	char *at = map_file(make_file("f", MIB), MIB, MAP_SHARED);
	const struct uffdio_range range = { (uintptr_t)at, MIB };
	const int uffd = (int)syscall(SYS_userfaultfd, O_CLOEXEC);

	if (ioctl(uffd, UFFDIO_API,
		  &(struct uffdio_api){ .api = UFFD_API, .features = FEATURE_WP_ASYNC }))
		SKIP("this kernel has no asynchronous write tracking");
	OK(ioctl(uffd, UFFDIO_REGISTER,
		 &(struct uffdio_register){ .range = range, .mode = UFFDIO_REGISTER_MODE_WP }));
	OK(ioctl(uffd, UFFDIO_WRITEPROTECT,
		 &(struct uffdio_writeprotect){ range, UFFDIO_WRITEPROTECT_MODE_WP }));
	IS(*at, 'x');
	at[MIB / 2] = 'u';
	IS(at[MIB / 2 + 1], 'x');
}

CHECK(busy, "a file with a writable mapping cannot be executed")
{
	const int fd = make_file("f", MIB);

	map_file(fd, MIB, MAP_SHARED);
	OK(close(fd));
	ERR(execl("./f", "f", NULL), ETXTBSY);
}

CHECK(executed, "a running program is mapped from its file, and survives its removal")
{
	int in[2], out[2];
	char byte;
	pid_t pid;

	REAP(CHILD({ execlp("cp", "cp", "/bin/cat", "cat", NULL); }));
	OK(pipe2(in, O_CLOEXEC));
	OK(pipe2(out, O_CLOEXEC));
	pid = CHILD({
		OK(dup2(in[0], STDIN_FILENO));
		OK(dup2(out[1], STDOUT_FILENO));
		OK(execl("./cat", "cat", NULL));
	});
	OK(close(out[1]));
	IS(write(in[1], "a", 1), 1);
	IS(read(out[0], &byte, 1), 1);
	EXPECT(is_mapped(pid, "cat"));
	OK(unlink("cat"));
	OK(close(in[1]));
	REAP(pid);
}

/* The kernel logs a BUG if it fails to tear down a huge entry. */
CHECK(huge, "huge pages are asked for, and then partly unmapped")
{
	const int fd = make_file("f", FILE_BYTES);
	char *at = map_file(fd, FILE_BYTES, MAP_SHARED);

	(void)madvise(at, FILE_BYTES, MADV_HUGEPAGE); /* the kernel may lack them */
	for (size_t off = 0; off < FILE_BYTES; off += HUGE_BYTES / 4)
		IS(at[off], 'x');
	for (size_t off = 0; off < FILE_BYTES; off += HUGE_BYTES)
		OK(madvise(at + off, page_bytes(), MADV_DONTNEED));
	OK(munmap(at + HUGE_BYTES + page_bytes(), page_bytes()));
	IS(at[FILE_BYTES - 1], 'x');
}

CHECK(sparse, "scattered stores and writes allocate only their own blocks")
{
	const size_t n = 600, step = 64 * page_bytes();
	const int fd = (int)OK(open("f", O_RDWR | O_CREAT | O_EXCL, 0600));
	char *at;

	OK(ftruncate(fd, (off_t)(n * step)));
	at = map_file(fd, n * step, MAP_SHARED);
	for (size_t i = 0; i < n; i += 2) {
		at[i * step] = 's';
		IS(pwrite(fd, "w", 1, (off_t)((i + 1) * step)), 1);
	}
	OK(fsync(fd));
	IS(fstat_of(fd).st_blocks * 512, n / 2 * (page_bytes() + 4096));
}

CHECK(large, "a new file grows to 10 TB, and is written and mapped there")
{
	const off_t end = 10000000000000 / (off_t)MIB * (off_t)MIB;
	const int fd = make_file("f", MIB);
	char *at;

	OK(ftruncate(fd, end));
	IS(pwrite(fd, "w", 1, end - 1), 1);
	at = mmap(NULL, MIB, PROT_READ | PROT_WRITE, MAP_SHARED, fd, end - (off_t)MIB);
	EXPECT(at != MAP_FAILED);
	*at = at[MIB - 1];
	OK(fsync(fd));
	IS(*at, 'w');
}

CHECK(private, "a private copy survives I/O on more data than the cache may hold")
{
	const int fd = make_file("f", MIB);
	char *at = map_file(fd, MIB, MAP_PRIVATE);

	*at = 'p';
	OK(fsync(fd));
	for (int i = 0; i < 5; i++) {
		const char name[] = { (char)('0' + i), 0 };
		const int other = make_file(name, FILE_BYTES);

		OK(fsync(other));
		OK(close(other));
	}
	IS(at[page_bytes()], 'x');
	IS(*at, 'p');
}

int main(int argc, char **argv)
{
	return run_checks(argc, argv);
}
