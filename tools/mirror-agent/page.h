/* SPDX-License-Identifier: MIT */
/*
 * page.h - checks a page of a difference, and packs it with its file data as a parcel. Pure.
 * All buffers are aligned to 8 bytes.
 */
#ifndef CFS_MIRROR_PAGE_H
#define CFS_MIRROR_PAGE_H

#include <claudefs/wire_mirror.h>
#include <zstd.h>

struct cfs_parcel_head { /* followed by the page, and the data of its pieces in order */
	cfs_le64 page_len;
	cfs_le64 data_hash[2]; /* XXH3-128 */
};

#define CFS_PARCEL_MAX (sizeof(struct cfs_parcel_head) + CFS_PAGE_BYTES_MAX + CFS_PAGE_DATA_MAX)

/* In the flags of a parcel's extent: the primary cannot read it, and the parcel has zeros instead. */
#define CFS_PIECE_LOST (1u << 23)

/* An index into a buffer that it does not own. */
struct cfs_page {
	uint8_t *bytes;
	size_t len, data_len;
	struct cfs_diff_page span; /* in host order */
	unsigned n_records, n_pieces;
	struct cfs_diff_rec *records[CFS_PAGE_RECORDS_MAX];
	struct cfs_diff_rec *pieces[CFS_PAGE_RECORDS_MAX]; /* the records that have file data */
	bool lost[CFS_PAGE_RECORDS_MAX]; /* by piece */
};

static inline struct cfs_extent *cfs_page_extent(const struct cfs_page *page, unsigned piece)
{
	return (struct cfs_extent *)(page->pieces[piece] + 1);
}

static inline uint8_t *cfs_parcel_data(const struct cfs_page *page)
{
	return page->bytes + page->len;
}

/* Checks the framing, and all that an agent interprets. The shard checks the rest. 0 or -EPROTO. */
[[nodiscard]] int cfs_page_decode(struct cfs_page *page, uint8_t *bytes, size_t len);

/* Completes the parcel around @page and its data, without object names. Returns its length. */
size_t cfs_parcel_seal(const struct cfs_page *page);
/* Also erases any object name, so that a peer cannot refer to local data. 0 or -EPROTO. */
[[nodiscard]] int cfs_parcel_decode(struct cfs_page *page, uint8_t *parcel, size_t len);
/* Whether @data has the hash that the sender of the parcel around @page computed. */
bool cfs_parcel_matches(const struct cfs_page *page, const uint8_t *data);

/* @to has CFS_PARCEL_MAX bytes. Returns the compressed length, or 0 if that would save little. */
size_t cfs_parcel_compress(ZSTD_CCtx *zstd, uint8_t *to, const uint8_t *parcel, size_t len);

#endif
