/* SPDX-License-Identifier: MIT */
/*
 * inquiry.h - questions to the leaders of other shards, from format level 6 on. Nothing is logged,
 * and a question is repeated each tick until its inquiry ends.
 *
 *   inquiry.c        sends the questions, collects the answers, and answers those of others
 *   inquiry_admit.c  has a request wait for what other shards know of its snapshot or its volumes
 *   trash_trim.c     keeps each user's trash within its bound, on all shards together
 *
 * kind      id   request             tail
 * QUESTION  tag  enum inquiry_topic  struct question[]
 * ANSWER    tag                      struct answer[], one for each question
 * TRIM                               cfs_trash_trim, with the least age in `until_ns`
 */
#ifndef CFS_SERVER_LEADER_VOLUME_INQUIRY_H
#define CFS_SERVER_LEADER_VOLUME_INQUIRY_H

#include "server/leader/admit/access.h"
#include "server/meta/junction/message.h"
#include "server/meta/volume/elsewhere.h"

#define INQUIRY_QUESTIONS_MAX 128u
#define INQUIRIES_MAX 256u /* of requests, at a time */

enum inquiry_topic : uint64_t {
	TOPIC_TRASH, /* a uid and a scope */
	TOPIC_SNAPSHOTS, /* a uid and a quota's directory */
	TOPIC_ROOT, /* `id` is the root of a volume */
	TOPICS,
};

struct question {
	uint64_t uid, id;
};

#define ROOT_FOUND 1u
#define ROOT_IMMUTABLE 2u
#define ROOT_OWNED_BY_ROOT 4u
#define ROOT_SQUASHED_MAY_WRITE 8u

struct answer {
	uint64_t bytes, entries;
	uint64_t age_ns; /* of the oldest entry */
	uint64_t flags; /* ROOT_* */
};

struct inquiry;
struct inquiry_ops {
	/* Once for each shard that answers. */
	void (*take)(struct inquiry *inquiry, uint32_t shard, const struct answer *answers);
	/* The inquiry has left the list. `waiting` has the shards that have not answered in time. */
	void (*end)(struct cfs_shard *s, struct inquiry *inquiry);
};

struct inquiry {
	struct cfs_list link;
	const struct inquiry_ops *ops;
	enum inquiry_topic topic;
	const struct question *questions;
	unsigned n_questions;
	uint64_t waiting; /* a mask of shards, which may include this one */
	uint64_t tag, deadline_ns;
};

/* What all shards together hold of one holder's trash. */
struct trash_sum {
	uint64_t bytes, entries;
	uint32_t oldest_shard;
	struct answer oldest; /* that shard's answer */
	uint64_t next_age_ns; /* the greatest age on any other shard */
};

struct trash_trimmer {
	struct inquiry inquiry;
	bool asking;
	struct question holders[INQUIRY_QUESTIONS_MAX];
	struct trash_sum sums[INQUIRY_QUESTIONS_MAX];
	/* A pass asks about the users whose trash has grown since the last complete one began. */
	struct cfs_trash_holder cursor;
	bool passing, missed; /* a shard has not answered in this pass */
	uint64_t checked_id, pass_id, due_ns;
	unsigned n_records;
};

struct shard_inquiries {
	struct cfs_list list;
	unsigned n_requests;
	struct trash_trimmer trimmer;
};

/* ---- inquiry.c ---- */

/* The shards that exist, with this one. */
uint64_t inquiry_all_shards(struct cfs_shard *s);
/* The caller has set all fields but the link and the tag. It never ends before this returns. */
void inquiry_begin(struct cfs_shard *s, struct inquiry *inquiry);
void inquiry_tick(struct cfs_shard *s);
void inquiry_receive(struct cfs_shard *s, const struct cfs_junction_msg *msg);

/* ---- inquiry_admit.c ---- */

/* Before a request or record takes its keys. */
enum verdict inquiry_intercept(struct cfs_shard *s, struct shard_op *op);
void inquiry_stop(struct cfs_shard *s);
/* Before any request is freed. */
void inquiry_op_done(struct cfs_shard *s, const struct shard_op *op);

/* ---- trash_trim.c ---- */

void trim_tick(struct cfs_shard *s);
void trim_receive(struct cfs_shard *s, const struct cfs_junction_msg *msg);

#endif
