// SPDX-License-Identifier: MIT
/* write_streams.c - see write_streams.h. */
#include "client/data/writeback/write_streams.h"

#include <claudefs/wire.h>

#define DENSE_WRITES 8u /* in one record, before it counts as a region of the writer's own */

static struct cfs_write_stream *stream_of(struct cfs_write_streams *all, uint64_t writer)
{
	struct cfs_write_stream *s = all->v;

	for (; s < all->v + CFS_RANGES_MAX && s->writes; s++)
		if (s->writer == writer)
			return s;
	s = &all->v[all->next++ % CFS_RANGES_MAX];
	*s = (struct cfs_write_stream){ .writer = writer };
	return s;
}

static void begin_record(struct cfs_write_stream *s, uint64_t off)
{
	const uint64_t len = s->end - s->off, step = s->writes && off > s->end ? off - s->off : 0;

	*s = (struct cfs_write_stream){ .writer = s->writer,
					.off = off,
					.len = len,
					.step = step,
					.regular = step && step == s->step && len == s->len };
}

bool cfs_write_streams_note(struct cfs_write_streams *all, uint64_t writer, uint64_t off,
			    uint64_t end, struct cfs_stride *ret_ahead)
{
	struct cfs_write_stream *s = stream_of(all, writer);

	if (!s->writes || off != s->end)
		begin_record(s, off);
	s->end = end;
	s->writes += s->writes < DENSE_WRITES;
	if (s->regular && end - s->off <= s->len)
		*ret_ahead = (struct cfs_stride){ s->off, CFS_FILE_SIZE_MAX, s->len, s->step };
	else if (s->writes < DENSE_WRITES)
		return false;
	else if (end - s->off > s->len)
		*ret_ahead = (struct cfs_stride){ off, CFS_FILE_SIZE_MAX, 1, 1 };
	else /* it is likely to be as long as the last one, and another writer's record to follow */
		*ret_ahead = (struct cfs_stride){ off, s->off + s->len, 1, 1 };
	return ret_ahead->end <= CFS_FILE_SIZE_MAX;
}
