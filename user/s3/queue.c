// SPDX-License-Identifier: MIT
/* queue.c - see queue.h. */
#include "s3/queue.h"

#include "base/base.h"

#define URGENT_WEIGHT 8u

void cfs_s3_queue_init(struct cfs_s3_queue *q, unsigned connections)
{
	*q = (struct cfs_s3_queue){ .connections = connections };
	for (unsigned i = 0; i < CFS_S3_LINES; i++) {
		cfs_list_init(&q->lines[i].waiting);
		q->lines[i].urgent = i < CFS_BUCKET_PURPOSES;
	}
}

struct cfs_s3_line *cfs_s3_queue_line(struct cfs_s3_queue *q, enum cfs_bucket_purpose purpose,
				      bool urgent)
{
	return &q->lines[(urgent ? 0 : CFS_BUCKET_PURPOSES) + purpose];
}

static bool has_connection(const struct cfs_s3_queue *q, const struct cfs_s3_line *line)
{
	const unsigned for_urgent = (q->connections + 3) / 4;
	const unsigned for_idle = line->running ? q->connections / 8 : 0;

	if (line->urgent && q->running_urgent < for_urgent)
		return q->running < q->connections;
	if (q->running + for_idle >= q->connections)
		return false;
	if (line->urgent)
		return q->running_urgent + 1 < q->connections;
	return q->running - q->running_urgent + for_urgent + for_idle < q->connections;
}

/* A line earns no turns while it is empty. */
static uint64_t turn_of(const struct cfs_s3_queue *q, const struct cfs_s3_line *line)
{
	return cfs_max(line->turn, q->turn);
}

static unsigned share_of(const struct cfs_s3_line *line)
{
	return line->urgent ? line->running / URGENT_WEIGHT : line->running;
}

static bool precedes(const struct cfs_s3_queue *q, const struct cfs_s3_line *a,
		     const struct cfs_s3_line *b)
{
	return share_of(a) != share_of(b) ? share_of(a) < share_of(b) :
					    turn_of(q, a) < turn_of(q, b);
}

struct cfs_s3_line *cfs_s3_queue_next(struct cfs_s3_queue *q)
{
	struct cfs_s3_line *best = NULL;

	for (struct cfs_s3_line *line = q->lines; line < q->lines + CFS_S3_LINES; line++)
		if (!cfs_list_empty(&line->waiting) && has_connection(q, line) &&
		    (!best || precedes(q, line, best)))
			best = line;
	return best;
}

void cfs_s3_queue_started(struct cfs_s3_queue *q, struct cfs_s3_line *line)
{
	q->turn = turn_of(q, line);
	line->turn = q->turn + (line->urgent ? 1 : URGENT_WEIGHT);
	line->running++;
	q->running++;
	q->running_urgent += line->urgent;
}

void cfs_s3_queue_stopped(struct cfs_s3_queue *q, struct cfs_s3_line *line)
{
	line->running--;
	q->running--;
	q->running_urgent -= line->urgent;
}
