/* SPDX-License-Identifier: MIT */
/*
 * stages.h - overlaps the work on a round's pages. Each worker thread carries one page through three
 * stages, of which the first and the last run in page order. A stage fails by stopping the tunnel.
 */
#ifndef CFS_MIRROR_STAGES_H
#define CFS_MIRROR_STAGES_H

#include "tools/mirror-agent/page.h"
#include "tools/mirror-agent/tunnel.h"

#define CFS_STAGES_WORKERS_MAX 6u

struct cfs_page_job {
	struct cfs_page page;
	uint8_t *plain, *spare; /* CFS_PARCEL_MAX bytes each */
	size_t plain_len, packed_len;
	ZSTD_CCtx *zstd;
	uint64_t map_epoch; /* from before its objects were written; or 0 */
	bool repairs; /* it precedes the difference */
	bool suspends; /* the round's turn ends with it */
	bool reserved; /* it holds a space grant */
};

struct cfs_stages {
	struct cfs_tunnel *tunnel;
	void *arg;
	/* Fills in job->page. The other two follow whenever this returns 0. */
	int (*fetch)(void *arg, struct cfs_page_job *job);
	void (*process)(void *arg, struct cfs_page_job *job);
	void (*deliver)(void *arg, struct cfs_page_job *job);
	struct cfs_diff_cursor cursor; /* of the next page to fetch */

	/* private */
	pthread_mutex_t fetch_lock, deliver_lock;
	pthread_cond_t delivered;
	uint64_t n_fetched, n_delivered;
	unsigned n_workers;
	pthread_t workers[CFS_STAGES_WORKERS_MAX];
};

void cfs_stages_start(struct cfs_stages *s);
/* Returns 0 once the last page is delivered, or -ECANCELED. */
int cfs_stages_finish(struct cfs_stages *s);

#endif
