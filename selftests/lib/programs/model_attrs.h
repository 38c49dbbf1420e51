/* SPDX-License-Identifier: MIT */
/* model_attrs.h - for model.c: which of mtime, ctime and st_blocks an operation changes. */
#ifndef CFS_SELFTESTS_MODEL_ATTRS_H
#define CFS_SELFTESTS_MODEL_ATTRS_H

#include "prog.h"

#include <libgen.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <sys/ioctl.h>

#define WATCHED_MAX 8 /* two paths, their directories, the first one's target; the open files */
#define ORACLE_EXTENTS_MAX 256

struct watched {
	unsigned n;
	struct stat st[WATCHED_MAX]; /* st_ino 0: absent */
};

/* ext4 also counts extent tree and xattr blocks, so ask it for the data blocks. */
static inline blkcnt_t oracle_blocks(int fd)
{
	struct fiemap *map =
		calloc(1, sizeof(*map) + ORACLE_EXTENTS_MAX * sizeof(map->fm_extents[0]));
	uint64_t bytes = 0;

	if (!map)
		die("out of memory");
	map->fm_length = FIEMAP_MAX_OFFSET;
	map->fm_extent_count = ORACLE_EXTENTS_MAX;
	if (ioctl(fd, FS_IOC_FIEMAP, map))
		die("FIEMAP: %s", strerror(errno));
	for (uint32_t i = 0; i < map->fm_mapped_extents; i++)
		bytes += map->fm_extents[i].fe_length;
	free(map);
	return (blkcnt_t)(bytes / 512);
}

/* Older kernels stamp files with a coarse clock: let it pass, or a change would not show. */
static inline void outwait(struct timespec stamp)
{
	struct timespec now;

	while (!clock_gettime(CLOCK_REALTIME_COARSE, &now) && ns_of(now) <= ns_of(stamp))
		usleep(500);
}

/* As fstatat(2); an empty path means the descriptor. */
static inline void watch_file(struct watched *w, int fd, const char *path, int flags, bool oracle)
{
	struct stat *st = &w->st[w->n++];

	if (fstatat(fd, path, st, flags | AT_EMPTY_PATH))
		memset(st, 0, sizeof(*st));
	if (oracle)
		outwait(st->st_ctim);
	if (!S_ISREG(st->st_mode)) {
		st->st_blocks = 0;
	} else if (oracle) {
		fd = *path ? open(path, O_RDONLY | O_CLOEXEC) : dup(fd);
		st->st_blocks = oracle_blocks(fd);
		close(fd);
	}
}

static inline void watch_path(struct watched *w, const char *root, const char *name, bool follow,
			      bool oracle)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/%s", root, name);
	if (follow)
		watch_file(w, AT_FDCWD, path, 0, oracle);
	watch_file(w, AT_FDCWD, path, AT_SYMLINK_NOFOLLOW, oracle);
	watch_file(w, AT_FDCWD, dirname(path), 0, oracle);
}

/* For each file: "m" and "c" if that time changed, then st_blocks; "-" if it is another file. */
static inline void describe_changes(const struct watched *before, const struct watched *after,
				    bool blocks, char *text, size_t size)
{
	size_t len = 0;

	for (unsigned i = 0; i < after->n && len < size; i++) {
		const struct stat *a = &before->st[i], *b = &after->st[i];

		if (!a->st_ino || a->st_ino != b->st_ino)
			len += (size_t)snprintf(text + len, size - len, " -");
		else
			len += (size_t)snprintf(text + len, size - len, " %s%s%lld",
						ns_of(a->st_mtim) != ns_of(b->st_mtim) ? "m" : "",
						ns_of(a->st_ctim) != ns_of(b->st_ctim) ? "c" : "",
						blocks ? (long long)b->st_blocks : 0);
	}
}

#endif
