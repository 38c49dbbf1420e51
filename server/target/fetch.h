/* SPDX-License-Identifier: MIT */
/* fetch.h - reads a replica or fragment from whichever holder has a good one, local or remote. */
#ifndef CFS_SERVER_TARGET_FETCH_H
#define CFS_SERVER_TARGET_FETCH_H

#include "base/page_buffer.h"
#include "server/target/request.h"

enum cfs_fetch_failure {
	CFS_FETCH_ABSENT,
	CFS_FETCH_UNREADABLE, /* the copy is corrupt, or its drive fails */
	CFS_FETCH_UNANSWERED, /* another attempt may succeed */
};

/* The caller's memory until done(), which may be called before cfs_fetch() returns. */
struct cfs_fetch {
	struct cfs_oid oid; /* as stored */
	uint32_t off, len;
	const struct cfs_local_target *except; /* a holder that is not asked, or NULL */
	bool only_previous;
	bool backfill; /* a remote holder reads within its drive's budget, or gives -EBUSY */
	/* @err: 0; -ENOENT: no holder has it; -ENODEV: one is down; otherwise the last failure */
	void (*done)(struct cfs_fetch *f, int err);
	/* Results: the whole checksum blocks of the range, verified. The caller frees `data`. */
	uint8_t *data; /* a page buffer, padded with zeros to a disk block */
	uint32_t ret_off, ret_len, obj_len;
	uint32_t crcs[CFS_OBJECT_CRCS];
	enum cfs_fetch_failure failure; /* the highest among the holders that were asked */
	/* private */
	struct cfs_reactor *reactor;
	uint32_t sources[CFS_MAP_HOLDERS_MAX], n_sources, tried;
	int err;
	struct cfs_request request;
	struct cfs_peer_call call;
	struct {
		struct cfs_obj_read_req read;
		struct cfs_obj_read_opts opts;
	} body;
};

void cfs_fetch(struct cfs_reactor *reactor, struct cfs_fetch *f);

/**
 * cfs_object_reply() - decode and verify the reply to an OBJ_READ of whole blocks.
 * @ret_rep: offset and lengths
 * Return: 0, -EPROTO, -EBADMSG, or the reply's status as cfs_status_errno() gives it.
 */
int cfs_object_reply(const struct cfs_msg *reply, struct cfs_obj_read_rep *ret_rep,
		     uint32_t crcs[CFS_OBJECT_CRCS]);

#endif
