// SPDX-License-Identifier: MIT
/* pattern.c - see pattern.h. */
#include "server/s3/read/pattern.h"

#include "base/base.h"
#include "placement/map.h"
#include "server/s3/read/history.h"

#include <stdlib.h>

#define STREAMS 512u
#define STREAM_SLACK (16 * CFS_MIB) /* the kernel's read-ahead arrives in any order */
#define STREAM_MIN (256 * CFS_KIB)
#define STREAM_ACTIVE_NS (2 * CFS_NSEC_PER_SEC)
#define STREAM_LIFE_NS (60 * CFS_NSEC_PER_SEC) /* under load, a read waits long on its way here */
#define WINDOW_MIN (8 * CFS_MIB)
#define WINDOW_GROWTH 8u /* times what the stream has read */
#define PAGE_SETS 16384u
#define PAGE_SET_NS (3600 * CFS_NSEC_PER_SEC)
#define PAGE 4096u

struct stream {
	uint64_t ino, start, end, bytes; /* it has read `bytes` of [start, end) */
	uint64_t ahead, used_ns;
	uint64_t fresh_ns; /* of its last read that was no repeat */
	bool hot; /* it is a second pass */
};

struct page_set {
	uint64_t key, since_ns;
	uint64_t pages[CFS_OBJECT_MAX / PAGE / 64];
};

struct cfs_pattern {
	uint64_t ahead_bytes;
	struct stream streams[STREAMS];
	struct page_set page_sets[PAGE_SETS];
	struct cfs_history ends;
};

struct cfs_pattern *cfs_pattern_new(uint64_t ahead_bytes)
{
	struct cfs_pattern *p = calloc(1, sizeof(*p));

	if (p)
		p->ahead_bytes = ahead_bytes;
	return p;
}

void cfs_pattern_free(struct cfs_pattern *p)
{
	if (p)
		cfs_history_destroy(&p->ends);
	free(p);
}

/* ---- streams ---- */

static bool is_sequential(const struct stream *s)
{
	return s->bytes >= STREAM_MIN && s->bytes >= (s->end - s->start) / 2;
}

static struct stream stream_from(const struct cfs_access *a)
{
	return (struct stream){ .ino = a->ino, .start = a->file_off, .end = a->file_off };
}

static struct stream *stream_of(struct cfs_pattern *p, const struct cfs_access *a)
{
	struct stream *oldest = p->streams;

	for (struct stream *s = p->streams; s < p->streams + STREAMS; s++) {
		if (s->ino == a->ino && a->file_off + STREAM_SLACK >= s->end &&
		    a->file_off <= s->end + STREAM_SLACK && a->now_ns - s->used_ns < STREAM_LIFE_NS)
			return s;
		if (s->used_ns < oldest->used_ns)
			oldest = s;
	}
	*oldest = stream_from(a);
	return oldest;
}

static uint64_t window(const struct cfs_pattern *p, const struct stream *of)
{
	unsigned active = 1;

	for (const struct stream *s = p->streams; s < p->streams + STREAMS; s++)
		active +=
			s != of && is_sequential(s) && of->used_ns - s->used_ns < STREAM_ACTIVE_NS;
	return cfs_min(cfs_max(of->bytes * WINDOW_GROWTH, (uint64_t)WINDOW_MIN),
		       p->ahead_bytes / active);
}

/* A second pass begins at the stream's start, or advances it. */
static bool is_within_scan(const struct stream *s, const struct cfs_access *a)
{
	return !s->hot && is_sequential(s) && a->now_ns - s->fresh_ns < STREAM_LIFE_NS &&
	       a->file_off > s->start && a->file_off < s->end;
}

struct cfs_fetch_ahead cfs_pattern_follow(struct cfs_pattern *p, const struct cfs_access *a)
{
	struct cfs_fetch_ahead ahead = { .sequential = !a->ino && a->len >= STREAM_MIN,
					 .hot = a->repeats };
	struct stream *s;

	if (!a->ino || a->file_off > CFS_FILE_SIZE_MAX)
		return ahead;
	s = stream_of(p, a);
	ahead.hot &= !is_within_scan(s, a);
	if (ahead.hot && a->file_off == s->start)
		*s = stream_from(a);
	s->hot |= ahead.hot;
	if (!a->repeats)
		s->fresh_ns = a->now_ns;
	s->start = cfs_min(s->start, a->file_off);
	s->end = cfs_max(s->end, a->file_off + a->len);
	s->bytes =
		cfs_min(s->bytes + a->len, s->end - s->start); /* a read that waits comes again */
	s->used_ns = a->now_ns;
	/* One large read in the middle of a file is no stream yet. */
	ahead.sequential = is_sequential(s) && (!s->start || s->bytes > a->len);
	if (!ahead.sequential)
		return ahead;
	ahead.from = cfs_max(s->ahead, s->end);
	ahead.to = cfs_align_down(s->end + window(p, s), CFS_OBJECT_MAX);
	s->ahead = cfs_max(s->ahead, ahead.to);
	return ahead;
}

/* ---- repetition ---- */

static uint64_t key_of(const struct cfs_access *a)
{
	return cfs_hash_u64(cfs_oid_hash(&a->oid) + a->ino);
}

/* Only a read up to the object's end adds it, so no other read finds it. */
static uint64_t end_key(const struct cfs_access *a, uint32_t end)
{
	return cfs_hash_u64(key_of(a) + end);
}

static bool is_current(const struct page_set *set, const struct cfs_access *a)
{
	return set->key == key_of(a) && a->now_ns - set->since_ns < PAGE_SET_NS;
}

static bool has_pages(const struct page_set *set, const struct cfs_access *a)
{
	for (uint32_t page = a->off / PAGE; page * PAGE < a->off + a->len; page++)
		if (!(set->pages[page / 64] >> page % 64 & 1))
			return false;
	return true;
}

bool cfs_pattern_repeats(const struct cfs_pattern *p, const struct cfs_access *a)
{
	const struct page_set *set = &p->page_sets[key_of(a) % PAGE_SETS];

	return (is_current(set, a) && has_pages(set, a)) ||
	       cfs_history_has(&p->ends, end_key(a, a->off + a->len), a->now_ns);
}

/* A page counts once its last byte has been read, so that small adjacent reads do not repeat. */
void cfs_pattern_note(struct cfs_pattern *p, const struct cfs_access *a, uint32_t stored_len)
{
	struct page_set *set = &p->page_sets[key_of(a) % PAGE_SETS];
	const bool to_end = a->off + a->len >= stored_len;
	const uint32_t end = to_end ? CFS_OBJECT_MAX : a->off + a->len;

	if (to_end)
		cfs_history_add(&p->ends, end_key(a, stored_len), a->now_ns);
	if (!is_current(set, a))
		*set = (struct page_set){ .key = key_of(a), .since_ns = a->now_ns };
	for (uint32_t page = a->off / PAGE; page < end / PAGE; page++)
		set->pages[page / 64] |= 1ULL << page % 64;
}
