/* SPDX-License-Identifier: MIT */
/*
 * cachefile.c - see cachefile.h. A host file for each small file would make an untar pay twice, hence the bytes
 * in memory; they move to a file when they outgrow CFS_CACHE_MEM_MAX or memory as a whole is short.
 */
#include "base/cond.h"
#include "client/data/cachefile/cachefile.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define NAME_LEN CFS_CACHE_NAME_LEN
void cfs_cachefile_name(uint64_t ino, char name[NAME_LEN + 1])
{
	snprintf(name, NAME_LEN + 1, "%016" PRIx64, ino);
}

static bool is_ours(const char *name)
{
	for (int i = 0; i < NAME_LEN; i++)
		if (!isxdigit((unsigned char)name[i]))
			return false;
	return !name[NAME_LEN];
}

/*
 * A write lease is granted only if no other open file exists. Should the kernel open the file just then, it signals the lease
 * holder: with SIGURG, which is ignored by default.
 */
int cfs_cachefile_sole_user(int fd)
{
	if (fcntl(fd, F_SETSIG, SIGURG) || fcntl(fd, F_SETLEASE, F_WRLCK))
		return -errno;
	return fcntl(fd, F_SETLEASE, F_UNLCK) ? -errno : 0;
}

static bool stays(int dirfd, const char *name, cfs_cachestore_keep_fn *keep, void *arg)
{
	uint64_t ino = strtoull(name, NULL, 16);
	char usual[NAME_LEN + 1];
	bool kept;
	int fd;

	cfs_cachefile_name(ino, usual);
	fd = keep && !strcmp(name, usual) ? openat(dirfd, name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK) : -1;
	if (fd < 0)
		return false;
	kept = keep(arg, dirfd, ino, fd);
	close(fd);
	return kept;
}

/* files of an earlier mount */
static int wipe(int dirfd, cfs_cachestore_keep_fn *keep, void *arg)
{
	int fd = openat(dirfd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	struct dirent *de;
	DIR *dir;

	if (fd < 0)
		return -errno;
	dir = fdopendir(fd);
	if (!dir) {
		close(fd);
		return -ENOMEM;
	}
	while ((de = readdir(dir)))
		if (is_ours(de->d_name) && !stays(dirfd, de->d_name, keep, arg))
			unlinkat(dirfd, de->d_name, 0);
	closedir(dir);
	return 0;
}

int cfs_cachestore_open(struct cfs_cachestore *s, const char *dir, int fd, uint64_t mem_limit, unsigned max_open,
				cfs_cachestore_keep_fn *keep, void *arg)
{
	struct statvfs sv;
	int rc;

	*s = (struct cfs_cachestore){ .dirfd = -1, .max_open = max_open, .mem_limit = mem_limit, .block_bytes = 4096 };
	cfs_list_init(&s->lru);
	pthread_mutex_init(&s->lock, NULL);
	if (!*dir)
		return 0;
	if (fd < 0) {
		if (mkdir(dir, 0700) && errno != EEXIST)
			return -errno;
		fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC | O_NOFOLLOW);
	}
	if (fd < 0)
		return -errno;
	if (fchmod(fd, 0700)) {
		rc = -errno;
		goto fail;
	}
	if (flock(fd, LOCK_EX | LOCK_NB)) {	/* two mounts would read each other's bytes */
		rc = errno == EWOULDBLOCK ? -EBUSY : -errno;
		goto fail;
	}
	s->dirfd = fd;
	if (!fstatvfs(fd, &sv))
		while (s->block_bytes < cfs_min((uint64_t)sv.f_frsize, CFS_MIB))
			s->block_bytes *= 2;
	rc = wipe(fd, keep, arg);
	if (!rc)
		return 0;
fail:
	close(fd);
	return rc;
}

void cfs_cachestore_close(struct cfs_cachestore *s)
{
	CFS_ASSERT(!s->n_open && !s->mem_bytes);
	cfs_slabs_free(s->slabs);
	if (s->dirfd >= 0)
		close(s->dirfd);
	pthread_mutex_destroy(&s->lock);
}

void cfs_cachefile_init(struct cfs_cachefile *cf, uint64_t ino)
{
	*cf = (struct cfs_cachefile){ .ino = ino, .fd = -1 };
	cfs_list_init(&cf->link);
}

/* Needs the store's lock. The caller closes the descriptor without it. */
static int take_descriptor(struct cfs_cachestore *s, struct cfs_cachefile *cf)
{
	const int fd = cf->fd;

	cfs_list_del(&cf->link);
	cf->fd = -1;
	s->n_open--;
	return fd;
}

/* -1: there is room for another, or all are pinned. Those can exceed max_open by the number of threads. */
static int take_surplus_descriptor(struct cfs_cachestore *s)
{
	struct cfs_list *pos;

	CFS_LOCKED(&s->lock);
	if (s->n_open < s->max_open)
		return -1;
	cfs_list_for_each(pos, &s->lru) {
		struct cfs_cachefile *old = cfs_list_entry(pos, struct cfs_cachefile, link);

		if (!old->pins && !old->bypass)
			return take_descriptor(s, old);
	}
	return -1;
}

static bool pin_if_open(struct cfs_cachestore *s, struct cfs_cachefile *cf)
{
	CFS_LOCKED(&s->lock);
	if (cf->fd < 0)
		return false;
	cfs_list_del(&cf->link);
	cfs_list_add_tail(&s->lru, &cf->link);
	cf->pins++;
	return true;
}

/* The owner's lock keeps other threads from opening the same file. */
int cfs_cachefile_pin(struct cfs_cachestore *s, struct cfs_cachefile *cf)
{
	char name[NAME_LEN + 1];
	int fd;

	if (cf->mem)
		return -EAGAIN;
	if (s->dirfd < 0 && !cf->bypass)
		return -ENOSPC;
	if (pin_if_open(s, cf))
		return 0;
	while ((fd = take_surplus_descriptor(s)) >= 0)
		close(fd);
	cfs_cachefile_name(cf->ino, name);
	if (cf->bypass)
		fd = memfd_create(name, MFD_CLOEXEC);
	else
		fd = openat(s->dirfd, name, O_RDWR | (cf->on_disk ? 0 : O_CREAT) | O_CLOEXEC | O_NOFOLLOW, 0600);
	if (fd < 0)
		return errno == ENOENT && cf->on_disk ? -ENODATA : -errno;
	cf->on_disk = true;
	CFS_LOCKED(&s->lock);
	cf->fd = fd;
	cf->pins++;
	s->n_open++;
	cfs_list_add_tail(&s->lru, &cf->link);
	return 0;
}

void cfs_cachefile_unpin(struct cfs_cachestore *s, struct cfs_cachefile *cf)
{
	CFS_LOCKED(&s->lock);
	CFS_ASSERT(cf->pins > 0);
	cf->pins--;
}

/*
 * Where in the host's file is off? *len is cut so that the bytes are in one piece. add: give it a place if it has none.
 * -1: it has none
 */
static int64_t place(struct cfs_cachefile *cf, uint64_t off, uint64_t *len, bool add)
{
	uint64_t chunk = off / CFS_CACHE_FAR_CHUNK, in = off % CFS_CACHE_FAR_CHUNK;
	uint64_t *far;
	uint32_t n, i;

	if (off < CFS_CACHE_FAR) {
		*len = cfs_min(*len, CFS_CACHE_FAR - off);
		return (int64_t)off;
	}
	*len = cfs_min(*len, CFS_CACHE_FAR_CHUNK - in);
	n = __atomic_load_n(&cf->n_far, __ATOMIC_ACQUIRE);
	far = __atomic_load_n(&cf->far, __ATOMIC_ACQUIRE);	/* after n_far, because it is stored first */
	for (i = 0; i < n && far[i] != chunk; i++)
		;
	if (i == n) {
		if (!add || n == CFS_CACHE_FAR_SLOTS)
			return -1;
		if (!far) {
			far = calloc(CFS_CACHE_FAR_SLOTS, sizeof(*far));
			if (!far)
				return -1;
			__atomic_store_n(&cf->far, far, __ATOMIC_RELEASE);
		}
		far[n] = chunk;
		__atomic_store_n(&cf->n_far, n + 1, __ATOMIC_RELEASE);
	}
	return (int64_t)(CFS_CACHE_FAR + i * CFS_CACHE_FAR_CHUNK + in);
}

int cfs_cachefile_pread(struct cfs_cachefile *cf, void *buf, uint64_t len, uint64_t off)
{
	unsigned char *p = buf;

	while (len) {
		uint64_t part = len;
		int64_t at = place(cf, off, &part, false);
		uint64_t length = __atomic_load_n(&cf->length, __ATOMIC_ACQUIRE);
		ssize_t n = at < 0 ? 0 : pread(cf->fd, p, part, at);

		if (n < 0 && errno == EINTR)
			continue;
		if (n < 0)
			return -errno;
		if (!n && at >= 0 && (uint64_t)at < length)
			return -ENODATA;
		if (!n) {	/* never written */
			memset(p, 0, part);
			n = (ssize_t)part;
		}
		p += n;
		off += (uint64_t)n;
		len -= (uint64_t)n;
	}
	return 0;
}

struct cfs_cache_slab *cfs_cachefile_slab(struct cfs_cachestore *s, const struct cfs_cachefile *cf, uint64_t off, uint64_t end)
{
	return off < end && __atomic_load_n(&cf->n_slabs, __ATOMIC_ACQUIRE) ? cfs_slabs_find(s->slabs, cf, off, end) : NULL;
}

/* a slab that goes has been written to the file before, or nobody reads its bytes */
int cfs_cachefile_read_pinned(struct cfs_cachestore *s, struct cfs_cachefile *cf, void *buf, uint64_t len, uint64_t off)
{
	const uint64_t end = off + len;
	int rc = 0;

	for (uint64_t pos = off; pos < end && !rc;) {
		struct cfs_cache_slab *slab = cfs_cachefile_slab(s, cf, pos, end);
		struct cfs_range r = slab ? cfs_slab_range(slab) : (struct cfs_range){ end, end };

		r = (struct cfs_range){ cfs_max(r.off, pos), cfs_min(r.end, end) };
		rc = cfs_cachefile_pread(cf, (char *)buf + (pos - off), r.off - pos, pos);
		if (slab)
			memcpy((char *)buf + (r.off - off), cfs_slab_bytes(slab, r.off), r.end - r.off);
		cfs_slab_put(slab);
		pos = r.end;
	}
	return rc;
}

static void slab_release(struct cfs_cachefile *cf, struct cfs_cache_slab *slab)
{
	cfs_slab_disown(slab);
	__atomic_sub_fetch(&cf->n_slabs, 1, __ATOMIC_RELEASE);
}

/* those that lie inside the range */
static void drop_slabs(struct cfs_cachestore *s, struct cfs_cachefile *cf, uint64_t off, uint64_t end)
{
	struct cfs_cache_slab *slab;

	for (uint64_t pos = off; (slab = cfs_cachefile_slab(s, cf, pos, end)); cfs_slab_put(slab)) {
		const struct cfs_range r = cfs_slab_range(slab);

		if (r.off >= off && r.end <= end)
			slab_release(cf, slab);
		pos = r.end;
	}
}

static void modified(struct cfs_cachefile *cf)
{
	cf->recorded = false;
	cf->changes++;
}

static void blocks_add(struct cfs_cachestore *s, struct cfs_cachefile *cf, uint64_t off, uint64_t end)
{
	const uint64_t added = cfs_rangeset_add(&cf->blocks, cfs_align_down(off, s->block_bytes), cfs_align_up(end, s->block_bytes));

	modified(cf);
	__atomic_add_fetch(&s->disk_bytes, added, __ATOMIC_RELAXED);
}

static void blocks_del(struct cfs_cachestore *s, struct cfs_cachefile *cf, uint64_t off, uint64_t end)
{
	modified(cf);
	off = cfs_align_up(off, s->block_bytes);
	end = cfs_max(off, cfs_align_down(end, s->block_bytes));
	__atomic_sub_fetch(&s->disk_bytes, cfs_rangeset_del(&cf->blocks, off, end), __ATOMIC_RELAXED);
}

static void set_length(struct cfs_cachefile *cf, uint64_t length)
{
	__atomic_store_n(&cf->length, length, __ATOMIC_RELEASE);
}

static uint64_t actual_length(const struct cfs_cachefile *cf)
{
	off_t end = lseek(cf->fd, 0, SEEK_END);

	return end < 0 ? 0 : (uint64_t)end;
}

void cfs_cachefile_adopt(struct cfs_cachestore *s, struct cfs_cachefile *cf, int fd)
{
	off_t off = 0, end = lseek(fd, 0, SEEK_END);

	CFS_ASSERT(!cf->mem && !cf->on_disk);
	set_length(cf, end < 0 ? 0 : (uint64_t)end);
	while ((off = lseek(fd, off, SEEK_DATA)) >= 0 && (end = lseek(fd, off, SEEK_HOLE)) > off) {
		blocks_add(s, cf, (uint64_t)off, (uint64_t)end);
		off = end;
	}
	cf->on_disk = cf->recorded = true;
}

bool cfs_cachefile_damaged(struct cfs_cachestore *s, struct cfs_cachefile *cf, uint64_t *ret_intact)
{
	int rc = cf->on_disk ? cfs_cachefile_pin(s, cf) : -EAGAIN;
	uint64_t length = rc ? 0 : actual_length(cf);

	*ret_intact = cfs_min(length, CFS_CACHE_FAR);
	if (rc)
		return rc == -ENODATA;
	cfs_cachefile_unpin(s, cf);
	return length < cf->length;
}

void cfs_cachefile_shrunk(struct cfs_cachestore *s, struct cfs_cachefile *cf, uint64_t intact)
{
	cfs_cachefile_overtake_fill(s, cf);
	drop_slabs(s, cf, intact, UINT64_MAX);
	set_length(cf, intact);
	blocks_del(s, cf, intact, UINT64_MAX);
}

void cfs_cachefile_wrote(struct cfs_cachestore *s, struct cfs_cachefile *cf, uint64_t off, uint64_t end)
{
	blocks_add(s, cf, off, end);
	set_length(cf, cfs_max(cf->length, end));
}

void cfs_cachefile_overtake_fill(struct cfs_cachestore *s, struct cfs_cachefile *cf)
{
	struct cfs_cache_fill *fill = cf->fill;

	if (!fill)
		return;
	pthread_mutex_lock(&fill->running);
	pthread_mutex_unlock(&fill->running);
	cf->fill = NULL;
	cf->on_disk |= fill->exists;
	if (fill->written)
		cfs_cachefile_wrote(s, cf, fill->off, fill->off + fill->written);
}

/* Other processes fill the same file system, so this asks each time. */
uint64_t cfs_cachestore_free_bytes(const struct cfs_cachestore *s)
{
	struct statvfs sv;

	return fstatvfs(s->dirfd, &sv) ? UINT64_MAX : (uint64_t)sv.f_bavail * sv.f_frsize;
}

static int file_pwrite(struct cfs_cachestore *s, struct cfs_cachefile *cf, const void *buf, uint64_t len, uint64_t off)
{
	const unsigned char *p = buf;

	/* extending a truncated file would turn what is missing into zeros */
	if (cf->length && actual_length(cf) < cf->length)
		return -ENODATA;
	if (!cf->bypass && s->reserve_bytes && cfs_cachestore_free_bytes(s) < s->reserve_bytes + len)
		return -ENOSPC;
	while (len) {
		uint64_t part = len;
		int64_t at = place(cf, off, &part, true);
		ssize_t n;

		if (at < 0)
			return -EFBIG;
		n = pwrite(cf->fd, p, part, at);
		if (n < 0 && errno == EINTR)
			continue;
		if (n <= 0)
			return n < 0 ? -errno : -EIO;
		blocks_add(s, cf, off, off + (uint64_t)n);
		set_length(cf, cfs_max(cf->length, (uint64_t)(at + n)));
		p += n;
		off += (uint64_t)n;
		len -= (uint64_t)n;
	}
	return 0;
}

int cfs_cachefile_spill_slabs(struct cfs_cachestore *s, struct cfs_cachefile *cf, uint64_t off, uint64_t end)
{
	struct cfs_cache_slab *slab;
	int rc = 0;

	cfs_cachefile_overtake_fill(s, cf);
	for (; !rc && (slab = cfs_cachefile_slab(s, cf, off, end)); cfs_slab_put(slab)) {
		const struct cfs_range r = cfs_slab_range(slab);

		rc = cfs_cachefile_pin(s, cf);
		if (rc)
			continue;
		rc = file_pwrite(s, cf, cfs_slab_bytes(slab, r.off), r.end - r.off, r.off);
		cfs_cachefile_unpin(s, cf);
		if (!rc)
			slab_release(cf, slab);
	}
	return rc;
}

static void mem_free(struct cfs_cachestore *s, struct cfs_cachefile *cf)
{
	__atomic_sub_fetch(&s->mem_bytes, cf->mem_cap, __ATOMIC_RELAXED);
	free(cf->mem);
	cf->mem = NULL;
	cf->mem_cap = 0;
}

static bool mem_grow(struct cfs_cachestore *s, struct cfs_cachefile *cf, uint32_t cap)
{
	unsigned char *mem;

	if (__atomic_load_n(&s->mem_bytes, __ATOMIC_RELAXED) + cap - cf->mem_cap > s->mem_limit)
		return false;
	mem = realloc(cf->mem, cap);
	if (!mem)
		return false;
	memset(mem + cf->mem_cap, 0, cap - cf->mem_cap);
	__atomic_add_fetch(&s->mem_bytes, cap - cf->mem_cap, __ATOMIC_RELAXED);
	cf->mem = mem;
	cf->mem_cap = cap;
	return true;
}

/* room for `end` bytes in memory; false: it belongs in a file */
static bool mem_reserve(struct cfs_cachestore *s, struct cfs_cachefile *cf, uint64_t end)
{
	uint32_t cap = cf->mem_cap ? cf->mem_cap : 256;

	if (cf->on_disk || end > cfs_max(cf->mem_cap, CFS_CACHE_MEM_MAX))
		return false;
	while (cap < end)
		cap *= 2;
	return cap == cf->mem_cap || mem_grow(s, cf, cap);
}

void cfs_cachefile_keep_in_memory(struct cfs_cachestore *s, struct cfs_cachefile *cf, uint64_t off, uint64_t end)
{
	cfs_cachefile_overtake_fill(s, cf);
	if (!cf->on_disk && off <= cf->mem_cap && end > cfs_max(cf->mem_cap, CFS_CACHE_MEM_MAX) && end < CFS_CACHE_NEW_MAX)
		mem_grow(s, cf, (uint32_t)cfs_align_up(end, CFS_CACHE_MEM_MAX_FULL / 2));
}

int cfs_cachefile_force_memory(struct cfs_cachestore *s, struct cfs_cachefile *cf, uint32_t bytes)
{
	CFS_ASSERT(!cf->mem && !cf->on_disk);
	cf->mem = calloc(1, bytes);
	if (!cf->mem)
		return -ENOMEM;
	cf->mem_cap = bytes;
	__atomic_add_fetch(&s->mem_bytes, bytes, __ATOMIC_RELAXED);
	return 0;
}

/* memory -> file */
static int spill(struct cfs_cachestore *s, struct cfs_cachefile *cf)
{
	unsigned char *mem = cf->mem;
	int rc;

	cf->mem = NULL;		/* pin() decides by it */
	rc = cfs_cachefile_pin(s, cf);
	if (!rc) {
		rc = file_pwrite(s, cf, mem, cf->mem_cap, 0);
		cfs_cachefile_unpin(s, cf);
		if (rc)
			cfs_cachefile_drop(s, cf);
	}
	cf->mem = mem;
	if (!rc)
		mem_free(s, cf);
	return rc;
}

/* a reference to the slab that ends at pos and has space; or NULL */
static struct cfs_cache_slab *slab_before(struct cfs_cachestore *s, const struct cfs_cachefile *cf, uint64_t pos)
{
	struct cfs_cache_slab *slab = pos % cfs_object_bytes() ? cfs_cachefile_slab(s, cf, pos - 1, pos) : NULL;

	if (slab && cfs_slab_range(slab).end == pos)
		return slab;
	cfs_slab_put(slab);
	return NULL;
}

unsigned cfs_cachefile_slabs_needed(struct cfs_cachestore *s, const struct cfs_cachefile *cf, uint64_t len, uint64_t off)
{
	struct cfs_cache_slab *slab = slab_before(s, cf, off);

	cfs_slab_put(slab);
	return (unsigned)((off + len - 1) / cfs_object_bytes() - off / cfs_object_bytes()) + !slab;
}

/* slabs lie over a file */
int cfs_cachefile_ensure_file(struct cfs_cachestore *s, struct cfs_cachefile *cf)
{
	int rc;

	cfs_cachefile_overtake_fill(s, cf);
	if (cf->mem)
		return spill(s, cf);
	if (cf->on_disk)
		return 0;
	rc = cfs_cachefile_pin(s, cf);
	if (!rc)
		cfs_cachefile_unpin(s, cf);
	return rc;
}

/* Can slabs take these bytes? If so, the file under them exists afterwards. */
static bool ready_for_slabs(struct cfs_cachestore *s, struct cfs_cachefile *cf, uint64_t len, uint64_t off)
{
	struct cfs_cache_slab *slab = cfs_cachefile_slab(s, cf, off, off + len);

	cfs_slab_put(slab);
	if (slab || !s->slabs || cf->kept || cf->exposed || cf->abandoned || cf->bypass)
		return false;
	return !cfs_cachefile_ensure_file(s, cf);
}

bool cfs_cachefile_draft(struct cfs_cachestore *s, struct cfs_cachefile *cf, struct cfs_slab_draft *draft,
			 uint64_t len, uint64_t off)
{
	if (!ready_for_slabs(s, cf, len, off))
		return false;
	draft->off = off;
	draft->len = (uint32_t)cfs_min(len, cfs_object_rest(off));
	cfs_slab_draft_begin(draft, slab_before(s, cf, off));
	return true;
}

bool cfs_cachefile_publish(struct cfs_cachestore *s, struct cfs_cachefile *cf, struct cfs_slab_draft *draft)
{
	struct cfs_cache_slab *last = slab_before(s, cf, draft->off);
	const bool follows = cfs_slab_draft_follows(draft, last);

	cfs_slab_put(last);
	if (!follows || !ready_for_slabs(s, cf, draft->len, draft->off))
		return false;
	if (!last)
		__atomic_add_fetch(&cf->n_slabs, 1, __ATOMIC_RELEASE);
	cfs_slab_draft_publish(draft, cf);
	modified(cf);
	return true;
}

uint64_t cfs_cachefile_append(struct cfs_cachestore *s, struct cfs_cachefile *cf, const void *buf, uint64_t len, uint64_t off)
{
	struct cfs_cache_slab *slab;
	uint64_t done = 0;

	if (!ready_for_slabs(s, cf, len, off))
		return 0;
	while (done < len) {
		const uint64_t pos = off + done;
		const uint32_t part = (uint32_t)cfs_min(len - done, cfs_object_rest(pos));

		slab = slab_before(s, cf, pos);
		if (!slab && (slab = cfs_slabs_take(s->slabs, cf, pos)))
			__atomic_add_fetch(&cf->n_slabs, 1, __ATOMIC_RELEASE);
		if (!slab)
			break;
		cfs_slab_append(slab, (const char *)buf + done, part);
		cfs_slab_put(slab);
		modified(cf);
		done += part;
	}
	return done;
}

int cfs_cachefile_bypass(struct cfs_cachestore *s, struct cfs_cachefile *cf)
{
	int rc;

	CFS_ASSERT(!cf->on_disk);
	cf->bypass = true;
	rc = spill(s, cf);
	if (rc)
		cf->bypass = false;
	return rc;
}

int cfs_cachefile_write(struct cfs_cachestore *s, struct cfs_cachefile *cf, const void *buf, uint64_t len, uint64_t off)
{
	int rc;

	if (!len)
		return 0;
	cfs_cachefile_overtake_fill(s, cf);
	if (mem_reserve(s, cf, off + len)) {
		memcpy(cf->mem + off, buf, len);
		return 0;
	}
	rc = cf->mem ? spill(s, cf) : cfs_cachefile_spill_slabs(s, cf, off, off + len);
	if (!rc)
		rc = cfs_cachefile_pin(s, cf);
	if (rc)
		return rc;
	rc = file_pwrite(s, cf, buf, len, off);
	cfs_cachefile_unpin(s, cf);
	return rc;
}

int cfs_cachefile_read(struct cfs_cachestore *s, struct cfs_cachefile *cf, void *buf, uint64_t len, uint64_t off)
{
	int rc;

	if (cf->mem || !cf->on_disk) {
		uint64_t n = off < cf->mem_cap ? cfs_min(len, cf->mem_cap - off) : 0;

		if (n)
			memcpy(buf, cf->mem + off, n);
		memset((unsigned char *)buf + n, 0, len - n);
		return 0;
	}
	rc = cfs_cachefile_pin(s, cf);
	if (rc)
		return rc;
	rc = cfs_cachefile_read_pinned(s, cf, buf, len, off);
	cfs_cachefile_unpin(s, cf);
	return rc;
}

static int punch(const struct cfs_cachefile *cf, uint64_t at, uint64_t len)
{
	return fallocate(cf->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)at, (off_t)len) ? -errno : 0;
}

void cfs_cachefile_punch(struct cfs_cachestore *s, struct cfs_cachefile *cf, uint64_t off, uint64_t len)
{
	int failed = 0;

	cfs_cachefile_overtake_fill(s, cf);
	drop_slabs(s, cf, off, off + len);
	if (!cf->on_disk || cf->exposed || cf->abandoned || !len || cfs_cachefile_pin(s, cf))
		return;
	/* a file system without holes keeps the space until the whole file goes */
	if (off < CFS_CACHE_FAR)
		failed |= punch(cf, off, cfs_min(len, CFS_CACHE_FAR - off));
	for (uint32_t i = 0; i < cf->n_far; i++) {
		uint64_t from = cfs_max(off, cf->far[i] * CFS_CACHE_FAR_CHUNK);
		uint64_t to = cfs_min(off + len, (cf->far[i] + 1) * CFS_CACHE_FAR_CHUNK);
		uint64_t slot = CFS_CACHE_FAR + i * CFS_CACHE_FAR_CHUNK;

		if (from < to)
			failed |= punch(cf, slot + from % CFS_CACHE_FAR_CHUNK, to - from);
	}
	if (!failed)
		blocks_del(s, cf, off, off + len);
	cfs_cachefile_unpin(s, cf);
}

void cfs_cachefile_drop(struct cfs_cachestore *s, struct cfs_cachefile *cf)
{
	bool stay = cf->recorded && __atomic_load_n(&s->closing, __ATOMIC_RELAXED);
	char name[NAME_LEN + 1];
	int fd;

	cfs_cachefile_overtake_fill(s, cf);
	if (cf->mem)
		mem_free(s, cf);
	if (!cf->on_disk || cf->exposed)
		return;
	free(cf->far);
	cf->far = NULL;
	cf->n_far = 0;
	cfs_cachefile_shrunk(s, cf, 0);
	if (cf->kept) {
		/*
		 * Truncation would also discard the pages that programs have changed in private mappings, such as their
		 * own data segments. Up to a block boundary, or the last block is only zeroed.
		 */
		punch(cf, 0, cfs_align_up(actual_length(cf), s->block_bytes));
		return;
	}
	pthread_mutex_lock(&s->lock);
	CFS_ASSERT(!cf->pins);
	fd = cf->fd >= 0 ? take_descriptor(s, cf) : -1;
	pthread_mutex_unlock(&s->lock);
	if (fd >= 0)
		close(fd);
	cfs_cachefile_name(cf->ino, name);
	if (!stay && !cf->bypass)
		unlinkat(s->dirfd, name, 0);
	cf->on_disk = cf->bypass = cf->flagged = false;
}

int cfs_cachefile_keep(struct cfs_cachestore *s, struct cfs_cachefile *cf)
{
	int rc = cf->mem ? spill(s, cf) : cfs_cachefile_spill_slabs(s, cf, 0, UINT64_MAX);

	CFS_ASSERT(!cf->kept);
	if (cf->bypass)
		return -ENOSPC;
	if (!rc)
		rc = cfs_cachefile_pin(s, cf);
	cf->kept = !rc;
	return rc;
}

void cfs_cachefile_let_go(struct cfs_cachestore *s, struct cfs_cachefile *cf)
{
	CFS_ASSERT(cf->kept);
	cf->kept = false;
	cfs_cachefile_unpin(s, cf);
}

int cfs_cachefile_zero(struct cfs_cachestore *s, struct cfs_cachefile *cf, uint64_t off, uint64_t end)
{
	int rc = cf->mem ? spill(s, cf) : cfs_cachefile_spill_slabs(s, cf, off, end);

	if (!rc)
		rc = cfs_cachefile_pin(s, cf);
	if (rc)
		return rc;
	modified(cf);
	rc = end > CFS_CACHE_FAR ? -EFBIG : punch(cf, off, end - off);
	cfs_cachefile_unpin(s, cf);
	return rc;
}

int cfs_cachefile_resize(struct cfs_cachestore *s, struct cfs_cachefile *cf, uint64_t size)
{
	uint64_t length = actual_length(cf);

	CFS_ASSERT(cf->kept && size <= CFS_CACHE_FAR);
	if (length < cf->length)
		return -ENODATA;
	if (length == size && cf->length == size)
		return 0;
	if (ftruncate(cf->fd, (off_t)size))
		return -errno;
	cfs_cachefile_shrunk(s, cf, size);
	return 0;
}
