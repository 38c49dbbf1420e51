/* SPDX-License-Identifier: MIT */
/*
 * copies.h - objects for this server's own work, wherever their copies are: read from one that is good, written to all targets of a group.
 *
 * One thread. A request is the caller's memory until done(). Nothing is retried after that.
 */
#ifndef CFS_SERVER_CLUSTER_COPIES_H
#define CFS_SERVER_CLUSTER_COPIES_H

#include "server/cluster/map.h"
#include "server/cluster/peer.h"
#include "server/store/store.h"

struct cfs_node;

struct cfs_copy_read {
	struct cfs_oid oid;
	uint32_t off, len; /* within the object; what is beyond its end is left out */
	bool elsewhere; /* not from this server's targets */
	/* err: 0; -ENOENT: no server that is there has it; else what the last copy that failed had: -EBADMSG rot, -ETIMEDOUT, ... */
	void (*done)(struct cfs_copy_read *r, int err);
	void *user;
	/* results, checked: whole checksum blocks; until cfs_copy_read_release() */
	const uint8_t *data;
	uint32_t ret_off, ret_len;
	const uint32_t *crcs; /* of each of those blocks */
	/* private */
	struct cfs_node *n;
	struct cfs_store *store;
	struct cfs_store_read rd;
	struct cfs_peer_call call;
	struct cfs_obj_read_req req;
	struct cfs_msg *msg;
	uint8_t *staged;
	uint32_t their_crcs[CFS_OBJECT_CRCS];
	uint32_t tried;
	int err;
};
/* this server's copy first, if it has one */
void cfs_copy_read(struct cfs_node *n, struct cfs_copy_read *r);
/* after done() without an error */
void cfs_copy_read_release(struct cfs_copy_read *r);

struct cfs_copy_write {
	struct cfs_oid oid; /* says the group */
	const void *data;
	uint32_t len;
	const uint32_t *crcs; /* of each CFS_CRC_BLOCK */
	/* err: 0: every copy is durable; else that of one that is not: -ENOSPC, -EFBIG (see cfs_store_format()), ... */
	void (*done)(struct cfs_copy_write *w, int err);
	void *user;
	bool some; /* after an error: there may be copies all the same */
	/* private */
	unsigned pending;
	int err;
	struct cfs_copy {
		struct cfs_copy_write *w;
		struct cfs_store_write wr;
		struct cfs_peer_call call;
		uint8_t body[sizeof(struct cfs_obj_write_req) + CFS_OBJECT_CRCS * sizeof(cfs_le32)];
	} copies[CFS_MAP_REPLICAS_MAX];
};
void cfs_copy_write(struct cfs_node *n, struct cfs_copy_write *w);

#endif
