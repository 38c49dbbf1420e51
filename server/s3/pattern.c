// SPDX-License-Identifier: MIT
/* pattern.c - see pattern.h. */
#include "server/s3/pattern.h"

#include "base/base.h"
#include "placement/map.h"

#include <stdlib.h>

#define STREAMS 64u
#define STREAM_SLACK (16 * CFS_MIB) /* the kernel's read-ahead arrives in any order */
#define STREAM_MIN (256 * CFS_KIB)
#define STREAM_ACTIVE_NS (2 * CFS_NSEC_PER_SEC)
#define WINDOW_MIN (8 * CFS_MIB)
#define WINDOW_GROWTH 8u /* times what the stream has read */
#define HISTORIES 16384u
#define HISTORY_NS (3600 * CFS_NSEC_PER_SEC)
#define PAGE 4096u

struct stream {
	uint64_t ino, start, end, bytes; /* it has read `bytes` of [start, end) */
	uint64_t ahead, used_ns;
};

struct history {
	uint64_t key, since_ns;
	uint64_t pages[CFS_OBJECT_MAX / PAGE / 64];
};

struct cfs_pattern {
	uint64_t ahead_bytes;
	struct stream streams[STREAMS];
	struct history histories[HISTORIES];
};

struct cfs_pattern *cfs_pattern_new(uint64_t ahead_bytes)
{
	struct cfs_pattern *p = calloc(1, sizeof(*p));

	if (p)
		p->ahead_bytes = ahead_bytes;
	return p;
}

/* ---- streams ---- */

static bool is_sequential(const struct stream *s)
{
	return s->bytes >= STREAM_MIN && s->bytes >= (s->end - s->start) / 2;
}

static struct stream *stream_of(struct cfs_pattern *p, const struct cfs_access *a)
{
	struct stream *oldest = p->streams;

	for (struct stream *s = p->streams; s < p->streams + STREAMS; s++) {
		if (s->ino == a->ino && a->file_off + STREAM_SLACK >= s->end &&
		    a->file_off <= s->end + STREAM_SLACK &&
		    a->now_ns - s->used_ns < 8 * STREAM_ACTIVE_NS)
			return s;
		if (s->used_ns < oldest->used_ns)
			oldest = s;
	}
	*oldest = (struct stream){ .ino = a->ino, .start = a->file_off, .end = a->file_off };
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

struct cfs_fetch_ahead cfs_pattern_follow(struct cfs_pattern *p, const struct cfs_access *a)
{
	struct cfs_fetch_ahead ahead = { .sequential = !a->ino && a->len >= STREAM_MIN };
	struct stream *s;

	if (!a->ino || a->file_off > CFS_FILE_SIZE_MAX)
		return ahead;
	s = stream_of(p, a);
	s->start = cfs_min(s->start, a->file_off);
	s->end = cfs_max(s->end, a->file_off + a->len);
	s->bytes += a->len;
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

static bool is_current(const struct history *h, const struct cfs_access *a)
{
	return h->key == key_of(a) && a->now_ns - h->since_ns < HISTORY_NS;
}

bool cfs_pattern_repeats(const struct cfs_pattern *p, const struct cfs_access *a)
{
	const struct history *h = &p->histories[key_of(a) % HISTORIES];

	if (!is_current(h, a))
		return false;
	for (uint32_t page = a->off / PAGE; page * PAGE < a->off + a->len; page++)
		if (!(h->pages[page / 64] >> page % 64 & 1))
			return false;
	return true;
}

/* A page counts once its last byte has been read, so that small adjacent reads do not repeat. */
void cfs_pattern_note(struct cfs_pattern *p, const struct cfs_access *a)
{
	struct history *h = &p->histories[key_of(a) % HISTORIES];

	if (!is_current(h, a))
		*h = (struct history){ .key = key_of(a), .since_ns = a->now_ns };
	for (uint32_t page = a->off / PAGE; page < (a->off + a->len) / PAGE; page++)
		h->pages[page / 64] |= 1ULL << page % 64;
}
