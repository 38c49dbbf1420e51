// SPDX-License-Identifier: MIT
/*
 * slow_disk.c - a drive whose latency a test can change while it is in use.
 *
 *	slow_disk IMAGE DELAY FILE
 *
 * Mounts over the regular file FILE, which then shows the contents of IMAGE. Each read, write and
 * flush waits until as many milliseconds have passed as the file DELAY has bytes, and takes effect
 * only then. Reads fail with EIO while the owner may not read DELAY, and writes while the owner may
 * not write it. While DELAY is executable, only writes wait. Runs until it is unmounted.
 */
#define FUSE_USE_VERSION 317
#include "prog.h"

#include <fuse.h>

static int image = -1, delay = -1;

static int64_t clock_ms(void)
{
	struct timespec now;

	clock_gettime(CLOCK_MONOTONIC, &now);
	return now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static void linger(void)
{
	const int64_t start = clock_ms();
	struct stat st;

	while (!fstat(delay, &st) && clock_ms() - start < st.st_size)
		usleep(10000);
}

static bool has_mode(mode_t bit)
{
	struct stat st;

	return !fstat(delay, &st) && st.st_mode & bit;
}

static int result(ssize_t rc)
{
	return rc < 0 ? -errno : (int)rc;
}

static int do_getattr(const char *path MAYBE_UNUSED, struct stat *st,
		      struct fuse_file_info *file MAYBE_UNUSED)
{
	return result(fstat(image, st));
}

static int do_statfs(const char *path MAYBE_UNUSED, struct statvfs *st)
{
	return result(fstatvfs(image, st));
}

static int do_open(const char *path MAYBE_UNUSED, struct fuse_file_info *file)
{
	file->direct_io = 1;
	file->parallel_direct_writes = 1;
	return 0;
}

static int do_read(const char *path MAYBE_UNUSED, char *data, size_t size, off_t offset,
		   struct fuse_file_info *file MAYBE_UNUSED)
{
	if (!has_mode(S_IXUSR))
		linger();
	return has_mode(S_IRUSR) ? result(pread(image, data, size, offset)) : -EIO;
}

static int do_write(const char *path MAYBE_UNUSED, const char *data, size_t size, off_t offset,
		    struct fuse_file_info *file MAYBE_UNUSED)
{
	linger();
	return has_mode(S_IWUSR) ? result(pwrite(image, data, size, offset)) : -EIO;
}

static int do_fsync(const char *path MAYBE_UNUSED, int datasync MAYBE_UNUSED,
		    struct fuse_file_info *file MAYBE_UNUSED)
{
	if (!has_mode(S_IXUSR))
		linger();
	return 0;
}

static int do_fallocate(const char *path MAYBE_UNUSED, int mode, off_t offset, off_t size,
			struct fuse_file_info *file MAYBE_UNUSED)
{
	return result(fallocate(image, mode, offset, size));
}

/* A real drive's full queue does not block io_uring's submitter, but that of FUSE does. */
static void *do_init(struct fuse_conn_info *conn, struct fuse_config *config MAYBE_UNUSED)
{
	conn->max_background = conn->congestion_threshold = 4096;
	return NULL;
}

int main(int argc, char **argv)
{
	static const struct fuse_operations ops = { .init = do_init,
						    .getattr = do_getattr,
						    .statfs = do_statfs,
						    .open = do_open,
						    .read = do_read,
						    .write = do_write,
						    .fsync = do_fsync,
						    .fallocate = do_fallocate };

	if (argc != 4)
		die("usage: slow_disk IMAGE DELAY FILE");

	char *args[] = { argv[0], (char *)"-f", (char *)"-omax_threads=256", argv[3], NULL };

	image = (int)OK(open(argv[1], O_RDWR | O_CLOEXEC));
	delay = (int)OK(open(argv[2], O_RDONLY | O_CLOEXEC));
	return fuse_main(N_OF(args) - 1, args, &ops, NULL);
}
