// SPDX-License-Identifier: MIT
/*
 * backing_blocks.c - the client's own accesses to a tracked backing file. Each keeps the rule of
 * backing.h: a block whose hash differs from the recorded one has a local change, and no other.
 */
#include "client/data/backing.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

static const unsigned char zeros[CFS_SUM_BLOCK];

/* The part of a byte range that lies in one block. */
struct slice {
	uint64_t block; /* the block's offset in the file */
	size_t from, to; /* within the block */
};

static struct slice slice_at(uint64_t off, uint64_t end)
{
	const uint64_t block = cfs_align_down(off, CFS_SUM_BLOCK);

	return (struct slice){ block, off - block, cfs_min(end - block, (uint64_t)CFS_SUM_BLOCK) };
}

static bool matches(const struct cfs_data *d, const unsigned char *content, uint64_t block)
{
	return cfs_blocksum_equal(cfs_blocksum_of(content, CFS_SUM_BLOCK),
				  cfs_blocksums_get(&d->backing->sums, block));
}

static void record(struct cfs_data *d, const unsigned char *content, size_t len, uint64_t block)
{
	cfs_blocksums_set(&d->backing->sums, block, cfs_blocksum_of(content, len));
}

/* Guesses the block as it was before both mounts changed it. The recorded hash verifies a guess. */
static bool find_base(const struct cfs_data *d, const unsigned char *local,
		      const unsigned char *remote, struct slice s, unsigned char *ret_base)
{
	enum { KEEP_HEAD = 1, KEEP_TAIL = 2 };

	for (size_t i = s.from; i < s.to; i++)
		ret_base[i] = local[i] == remote[i - s.from] ? local[i] : 0;
	for (unsigned keep = 0; keep <= (KEEP_HEAD | KEEP_TAIL); keep++) {
		memcpy(ret_base, keep & KEEP_HEAD ? local : zeros, s.from);
		memcpy(ret_base + s.to, keep & KEEP_TAIL ? local + s.to : zeros,
		       CFS_SUM_BLOCK - s.to);
		if (matches(d, ret_base, s.block))
			return true;
	}
	return false;
}

/*
 * Both this mount and another have changed the block. If they wrote different bytes of a region
 * that held zeros, as the writers of a shared checkpoint do, both changes stay. Otherwise the local
 * block wins.
 */
static void merge_conflict(struct cfs_data *d, unsigned char *local, const unsigned char *remote,
			   struct slice s)
{
	unsigned char base[CFS_SUM_BLOCK];

	if (!find_base(d, local, remote, s, base))
		return;
	memcpy(base + s.from, remote, s.to - s.from);
	record(d, base, CFS_SUM_BLOCK, s.block);
	for (size_t i = s.from; i < s.to; i++)
		if (!local[i])
			local[i] = remote[i - s.from];
}

/* Writes only the bytes that differ, so that a concurrent write to the others stays. */
static int store_difference(struct cfs_data *d, const unsigned char *was, const unsigned char *now,
			    struct slice s)
{
	while (s.from < s.to && was[s.from] == now[s.from])
		s.from++;
	while (s.from < s.to && was[s.to - 1] == now[s.to - 1])
		s.to--;
	if (!memcmp(now, zeros, CFS_SUM_BLOCK))
		return cfs_cachefile_zero(&d->cf, s.block, CFS_SUM_BLOCK);
	return cfs_cachefile_write(&d->g->store, &d->cf, now + s.from, s.to - s.from,
				   s.block + s.from);
}

static int merge_block(struct cfs_data *d, const unsigned char *local, const unsigned char *remote,
		       struct slice s)
{
	const struct cfs_blocksum before = cfs_blocksums_get(&d->backing->sums, s.block);
	unsigned char merged[CFS_SUM_BLOCK];
	int rc;

	memcpy(merged, local, CFS_SUM_BLOCK);
	if (matches(d, local, s.block)) {
		memcpy(merged + s.from, remote, s.to - s.from);
		record(d, merged, CFS_SUM_BLOCK, s.block);
	} else {
		merge_conflict(d, merged, remote, s);
	}
	rc = memcmp(local, merged, CFS_SUM_BLOCK) ? store_difference(d, local, merged, s) : 0;
	if (rc)
		cfs_blocksums_set(&d->backing->sums, s.block, before);
	return rc;
}

int cfs_backing_merge(struct cfs_data *d, const unsigned char *buf, uint64_t off, uint64_t end)
{
	unsigned char local[CFS_SUM_BLOCK];
	int rc = 0;

	for (uint64_t pos = off; pos < end && !rc;) {
		const struct slice s = slice_at(pos, end);

		rc = cfs_cachefile_pread(&d->cf, local, CFS_SUM_BLOCK, s.block);
		if (!rc)
			rc = merge_block(d, local, buf + (pos - off), s);
		pos = s.block + s.to;
	}
	return rc;
}

int cfs_backing_merge_zeros(struct cfs_data *d, uint64_t off, uint64_t end)
{
	int rc = 0;

	while (!rc && (off = cfs_blocksums_next(&d->backing->sums, off, end)) < end) {
		const struct slice s = slice_at(off, end);

		rc = cfs_backing_merge(d, zeros, off, s.block + s.to);
		off = s.block + s.to;
	}
	return rc;
}

bool cfs_backing_next_data(const struct cfs_data *d, uint64_t off, uint64_t end,
			   struct cfs_range *ret)
{
	off_t data = lseek(d->cf.fd, (off_t)off, SEEK_DATA), hole;

	if (data < 0 && errno != ENXIO)
		data = (off_t)off;
	if (data < 0 || (uint64_t)data >= end)
		return false;
	hole = lseek(d->cf.fd, data, SEEK_HOLE);
	ret->off = cfs_align_down((uint64_t)data, CFS_SUM_BLOCK);
	ret->end = hole > data ? cfs_min(cfs_align_up((uint64_t)hole, CFS_SUM_BLOCK), end) : end;
	return true;
}

bool cfs_backing_zeros(struct cfs_data *d, uint64_t off, uint64_t end)
{
	unsigned char local[CFS_SUM_BLOCK];
	struct cfs_range data = { 0, 0 };

	while (off < data.end || cfs_backing_next_data(d, off, end, &data)) {
		const struct slice s = slice_at(cfs_max(off, data.off), end);

		if (cfs_cachefile_pread(&d->cf, local, CFS_SUM_BLOCK, s.block) ||
		    memcmp(local + s.from, zeros, s.to - s.from))
			return false;
		off = s.block + s.to;
	}
	return true;
}

/* The hash of a block after @bytes replace a slice. A local change elsewhere in it stays visible. */
static int sum_after(struct cfs_data *d, const unsigned char *bytes, struct slice s,
		     struct cfs_blocksum *ret_sum)
{
	unsigned char local[CFS_SUM_BLOCK];
	int rc = cfs_cachefile_pread(&d->cf, local, CFS_SUM_BLOCK, s.block);

	if (rc)
		return rc;
	*ret_sum = CFS_SUM_UNKNOWN;
	if (matches(d, local, s.block)) {
		memcpy(local + s.from, bytes, s.to - s.from);
		*ret_sum = cfs_blocksum_of(local, CFS_SUM_BLOCK);
	}
	return 0;
}

int cfs_backing_write(struct cfs_data *d, const unsigned char *buf, uint64_t off, uint64_t end)
{
	const struct slice first = slice_at(off, end);
	const struct slice last =
		slice_at(cfs_max(off, cfs_align_down(end - 1, CFS_SUM_BLOCK)), end);
	struct cfs_blocksum first_sum, last_sum;
	int rc = sum_after(d, buf, first, &first_sum);

	if (!rc)
		rc = sum_after(d, buf + (last.block + last.from - off), last, &last_sum);
	if (!rc)
		rc = cfs_cachefile_write(&d->g->store, &d->cf, buf, end - off, off);
	if (rc)
		return rc;
	cfs_blocksums_set(&d->backing->sums, first.block, first_sum);
	for (uint64_t block = first.block + CFS_SUM_BLOCK; block < last.block;
	     block += CFS_SUM_BLOCK)
		record(d, buf + (block - off), CFS_SUM_BLOCK, block);
	cfs_blocksums_set(&d->backing->sums, last.block, last_sum);
	return 0;
}

int cfs_backing_cut_sums(struct cfs_data *d, uint64_t size)
{
	const struct slice tail = slice_at(size, cfs_align_up(size, CFS_SUM_BLOCK));

	if (tail.from) {
		struct cfs_blocksum sum;
		const int rc = sum_after(d, zeros, tail, &sum);

		if (rc)
			return rc;
		cfs_blocksums_set(&d->backing->sums, tail.block, sum);
	}
	cfs_blocksums_cut(&d->backing->sums, size);
	return 0;
}

/* Only a part of the block is uploaded, so the recorded hash can stay only if it still matches. */
static int uploading_part(struct cfs_data *d, unsigned char *bytes, struct slice s)
{
	unsigned char local[CFS_SUM_BLOCK];
	const int rc = cfs_cachefile_pread(&d->cf, local, CFS_SUM_BLOCK, s.block);

	if (!rc && matches(d, local, s.block))
		memcpy(bytes, local + s.from, s.to - s.from);
	else
		cfs_blocksums_set(&d->backing->sums, s.block, CFS_SUM_UNKNOWN);
	return rc;
}

/* The hashes come from the very bytes that are sent: the file may have changed again already. */
int cfs_backing_uploading(struct cfs_data *d, unsigned char *buf, uint64_t off, uint64_t end)
{
	int rc = 0;

	for (uint64_t pos = off; pos < end && !rc;) {
		const struct slice s = slice_at(pos, end);

		if (!s.from && (s.to == CFS_SUM_BLOCK || end == d->size))
			record(d, buf + (pos - off), s.to, s.block);
		else
			rc = uploading_part(d, buf + (pos - off), s);
		pos = s.block + s.to;
	}
	return rc;
}
