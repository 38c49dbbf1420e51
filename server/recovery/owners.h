/* SPDX-License-Identifier: MIT */
/*
 * owners.h - what recovery asks the shard that owns an object. Only a confirmed leader answers, and
 * an object whose shard does not is neither deleted nor counted as safe.
 */
#ifndef CFS_SERVER_RECOVERY_OWNERS_H
#define CFS_SERVER_RECOVERY_OWNERS_H

#include "server/meta/objects.h"
#include "base/limit.h"
#include "server/member/directory.h"

struct cfs_s3_tier;

#define CFS_OWNER_BATCH 256u
CFS_LIMIT(CFS_OWNER_STEP, CFS_OWNER_BATCH, 2); /* objects that a shard lists at a time */

/* SHARD_OBJECTS, as cfs_meta_objects_after() */
struct cfs_objects_req {
	struct cfs_oid cursor;
	cfs_le32 pg;
	cfs_le32 pad;
};
struct cfs_objects_rep {
	struct cfs_oid cursor;
	cfs_le32 end;
	cfs_le32 n;
	struct cfs_owned_object {
		struct cfs_oid oid;
		cfs_le32 len;
		cfs_le32 staged;
	} objects[CFS_OWNER_BATCH]; /* n of them are sent */
};
/* Return: 0 or -errno. */
int cfs_owner_objects(struct cfs_meta *meta, const struct cfs_objects_req *req,
		      struct cfs_objects_rep *ret);
/* The body of a successful, well-formed reply; else NULL. Accepts NULL. */
const struct cfs_objects_rep *cfs_owner_objects_reply(const struct cfs_msg *reply);

/* SHARD_STATES: an array of questions, and an answer to each */
struct cfs_object_question {
	struct cfs_oid oid;
	cfs_le32 unreadable; /* 1: from its targets */
	cfs_le32 deletes; /* 1: what is not needed is deleted or not repaired, so that must be confirmed */
};
struct cfs_object_answer {
	uint8_t state; /* enum cfs_object_state */
	uint8_t rescued; /* 1: it is unreadable, and S3 has it */
	uint8_t kept; /* 1: no copy may be deleted now */
	uint8_t known; /* enum cfs_answer_certainty */
};
enum cfs_answer_certainty {
	CFS_ANSWER_NONE, /* its shard has not answered */
	CFS_ANSWER_FINAL,
	CFS_ANSWER_PROVISIONAL, /* it seems unneeded, and is PENDING until a pass confirms that */
};

/* The shard's side. @tier may be NULL. */
void cfs_owner_serve_objects(struct cfs_meta *meta, struct cfs_caller *caller,
			     const struct cfs_msg *msg);
void cfs_owner_serve_states(struct cfs_meta *meta, struct cfs_s3_tier *tier,
			    struct cfs_caller *caller, const struct cfs_msg *msg);

/* Asks about objects of any shards. The caller's memory until done(), which may come at once. */
struct cfs_inquiry {
	unsigned count;
	struct cfs_object_question questions[CFS_OWNER_BATCH];
	struct cfs_object_answer answers[CFS_OWNER_BATCH];
	void (*done)(struct cfs_inquiry *inquiry);
	/* private */
	unsigned pending;
	struct cfs_object_question by_shard[CFS_OWNER_BATCH];
	struct cfs_inquiry_part {
		struct cfs_inquiry *inquiry;
		struct cfs_shard_call call;
	} parts[CFS_SHARDS_MAX];
};
/* On the leader of shard 0, whose own objects are left to cfs_owner_answer(). */
void cfs_inquire(struct cfs_directory *directory, struct cfs_inquiry *inquiry);
struct cfs_object_answer cfs_owner_answer(struct cfs_meta *meta, struct cfs_s3_tier *tier,
					  const struct cfs_object_question *question);

static inline uint32_t cfs_oid_shard(const struct cfs_oid *oid)
{
	return cfs_shard_of(cfs_le64_to_cpu(oid->owner));
}

#endif
