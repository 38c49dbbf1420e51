/* SPDX-License-Identifier: MIT */
/*
 * locator.h - asks the main reactor where objects are, and caches the answers for 10 s.
 *
 * At most 16 questions for each shard are outstanding, which leaves half of the connection to its
 * leader for other calls. Up to 65,536 more wait. Runs on the bulk reactor.
 */
#ifndef CFS_SERVER_S3_READ_LOCATOR_H
#define CFS_SERVER_S3_READ_LOCATOR_H

#include "server/s3/read/recall.h"

struct cfs_locator;

/* @p is borrowed. NULL if out of memory; use free(). */
struct cfs_locator *cfs_locator_new(const struct cfs_recall_params *p);

/* The caller's memory until done(), which may be called at once. */
struct cfs_lookup {
	struct cfs_locate locate; /* without its done() */
	void (*done)(struct cfs_lookup *lookup, int err); /* @err: as for `locate` */
	/* private */
	struct cfs_locator *locator;
	struct cfs_mail mail;
	struct cfs_list link;
	int err;
};
void cfs_locator_ask(struct cfs_locator *locator, struct cfs_lookup *lookup);

#endif
