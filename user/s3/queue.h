/* SPDX-License-Identifier: MIT */
/*
 * queue.h - which waiting request gets the next connection.
 *
 * Each purpose has a line for urgent requests and one for the others. The line with the fewest
 * connections goes first, and lines with equally many take turns; an urgent line has eight times
 * the weight in both. A quarter of the connections is reserved for urgent requests, one for the
 * others, and an eighth for lines that have none.
 */
#ifndef CFS_S3_QUEUE_H
#define CFS_S3_QUEUE_H

#include "base/list.h"
#include "s3/bucket.h"

#define CFS_S3_LINES (2 * CFS_BUCKET_PURPOSES)

struct cfs_s3_line {
	struct cfs_list waiting; /* the owner adds requests, and takes the first at each start */
	bool urgent;
	unsigned running;
	uint64_t turn;
};

struct cfs_s3_queue {
	unsigned connections, running, running_urgent;
	uint64_t turn; /* of the last start */
	struct cfs_s3_line lines[CFS_S3_LINES];
};

void cfs_s3_queue_init(struct cfs_s3_queue *queue, unsigned connections);
struct cfs_s3_line *cfs_s3_queue_line(struct cfs_s3_queue *queue, enum cfs_bucket_purpose purpose,
				      bool urgent);
/* NULL if no waiting request may have a connection. */
struct cfs_s3_line *cfs_s3_queue_next(struct cfs_s3_queue *queue);
void cfs_s3_queue_started(struct cfs_s3_queue *queue, struct cfs_s3_line *line);
void cfs_s3_queue_stopped(struct cfs_s3_queue *queue, struct cfs_s3_line *line);

#endif
