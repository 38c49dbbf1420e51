/* SPDX-License-Identifier: MIT */
/*
 * write_streams.h - predicts which bytes of a shared file each local writer will write next. The
 * caller serialises the calls.
 */
#ifndef CFS_CLIENT_DATA_WRITEBACK_WRITE_STREAMS_H
#define CFS_CLIENT_DATA_WRITEBACK_WRITE_STREAMS_H

#include "base/stride.h"

#include <claudefs/wire_range.h>

/* A record is a run of consecutive writes: the kernel splits one that starts inside a page. */
struct cfs_write_stream {
	uint64_t writer;
	uint64_t off, end; /* of the current record */
	uint64_t len, step; /* of the one before, and from there to this one */
	uint32_t writes; /* in the current record; 0: the entry is unused */
	bool regular; /* the two records before this one had that length and step */
};

struct cfs_write_streams {
	struct cfs_write_stream v[CFS_RANGES_MAX];
	unsigned next; /* to be replaced */
};

/* Notes a write. True if it continues a pattern, which *@ret_ahead then has from this record on. */
bool cfs_write_streams_note(struct cfs_write_streams *all, uint64_t writer, uint64_t off,
			    uint64_t end, struct cfs_stride *ret_ahead);

#endif
