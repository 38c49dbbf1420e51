// SPDX-License-Identifier: MIT
/* routes.c - what the leader does for each opcode. server/meta/ops.h has what the state does. */
#include "server/leader/pipeline.h"

#include "server/meta/atime.h"
#include "server/meta/cover/cover.h"
#include "server/meta/junction/enrol.h"
#include "server/meta/pack/pack.h"
#include "server/meta/rollback/rollback.h"
#include "server/meta/volume/inherit.h"

#define LOGGED (IN(LOG) | IN(REPLY))
#define MUTATION (IN(PLAN) | IN(FLUSH) | IN(KEYS) | IN(RECALL) | IN(CUT) | IN(ADMIT) | LOGGED)
#define GRANT(fn, reply_type) .grant = (fn), .reply_bytes = sizeof(reply_type)
#define RECORD(name) (CFS_LOG_##name - CFS_LOG_FENCE)

/* clang-format off */
static const struct route requests[] = {
	[CFS_OP_HEARTBEAT] = { .serve = sess_heartbeat },
	[CFS_OP_RECLAIM] = { .serve = sess_reclaim },
	[CFS_OP_RESUME] = { .serve = silence_resume },
	[CFS_OP_LEASE_RETURN] = { .serve = sess_lease_return },
	[CFS_OP_ALLOWANCE] = { .serve = quota_request },
	[CFS_OP_ATIMES] = { .serve = atime_request },
	[CFS_OP_OUTCOME] = { .serve = outcome_request },

	[CFS_OP_GETATTR] = { .stages = IN(READ) | IN(ASK) },
	[CFS_OP_SEEK] = { .stages = IN(READ) | IN(SEEK), .begin = seek_begin },
	[CFS_OP_GETLK] = { .stages = IN(READ) | IN(TEST_LOCK) },
	[CFS_OP_OPEN] = { .stages = IN(OPEN), .begin = open_begin },
	[CFS_OP_DELEGATE] = { .stages = IN(DELEGATE) },
	[CFS_OP_RANGE] = { .stages = IN(RANGE) },

	[CFS_OP_SESSION_OPEN] = { .stages = LOGGED, .applied = session_opened },
	[CFS_OP_SESSION_CLOSE] = { .stages = LOGGED, .applied = session_closing,
		.finished = session_closed },
	[CFS_OP_WRITER] = { .stages = LOGGED, .applied = writer_applied },
	[CFS_OP_LOCK] = { .stages = IN(LOCK) | LOGGED, .applied = lock_applied,
		.finished = lock_finished },
	[CFS_OP_MKNODE] = { .stages = MUTATION, GRANT(grant_mknode, struct cfs_make_rep) },
	[CFS_OP_LINK] = { .stages = MUTATION, GRANT(grant_link, struct cfs_make_rep) },
	[CFS_OP_UNLINK] = { .stages = MUTATION, GRANT(grant_unlink, struct cfs_unlink_rep) },
	[CFS_OP_RENAME] = { .stages = MUTATION, GRANT(grant_rename, struct cfs_rename_rep) },
	[CFS_OP_SETATTR] = { .stages = MUTATION, GRANT(grant_new_attr, struct cfs_attr_rep) },
	[CFS_OP_SETXATTR] = { .stages = MUTATION, GRANT(grant_new_attr, struct cfs_attr_rep) },
	[CFS_OP_FALLOCATE] = { .stages = MUTATION, GRANT(grant_new_attr, struct cfs_attr_rep) },
	[CFS_OP_INTENTS] = { .stages = MUTATION, GRANT(grant_intents, struct cfs_intents_rep) },
	[CFS_OP_COMMIT] = { .stages = MUTATION, .applied = commit_applied, .grant = grant_commit },
	[CFS_OP_RELEASE] = { .stages = MUTATION, .grant = grant_release },
	[CFS_OP_CONTROL] = { .stages = MUTATION, .applied = control_applied },
};

static const struct route records[] = {
	[RECORD(NOOP)] = { .stages = LOGGED, .finished = first_entry_applied },
	[RECORD(FENCE)] = { .stages = LOGGED, .finished = session_closed },
	[RECORD(STANDING)] = { .stages = LOGGED, .applied = standing_record_applied },
	[RECORD(REVOKE)] = { .stages = LOGGED, .applied = standing_record_applied },
	[RECORD(MARKS)] = { .stages = LOGGED, .finished = marks_record_applied },
	[RECORD(ATIMES)] = { .stages = LOGGED, .finished = atime_record_applied },
	[RECORD(DEAD_DONE)] = { .stages = LOGGED, .finished = dead_done_applied },
	[RECORD(INDEX)] = { .stages = LOGGED, .finished = index_applied },
	[RECORD(PURGE)] = { .stages = LOGGED, .finished = purge_applied },
	[RECORD(MOVER)] = { .stages = LOGGED, .finished = proposal_applied },
	[RECORD(RELOCATE)] = { .stages = LOGGED, .finished = proposal_applied },
	[RECORD(LOOKED)] = { .stages = LOGGED, .finished = proposal_applied },
	[RECORD(TIER)] = { .stages = LOGGED, .finished = proposal_applied },
	[RECORD(PACK)] = { .stages = LOGGED, .finished = proposal_applied },

	[RECORD(STEP)] = { .stages = IN(FORGET) | LOGGED },
	[RECORD(UNLINK)] = { .stages = MUTATION },
	[RECORD(SNAPSHOT)] = { .stages = MUTATION },
	[RECORD(COVER)] = { .stages = MUTATION },
	[RECORD(ROLLBACK)] = { .stages = MUTATION },
	[RECORD(ENROL)] = { .stages = MUTATION },
	[RECORD(INHERIT)] = { .stages = MUTATION },
	[RECORD(ANCHOR)] = { .stages = MUTATION, .applied = peer_applied },
	[RECORD(JUNCTION)] = { .stages = MUTATION, .applied = peer_applied },
};
/* clang-format on */

/* An opcode without a row takes the route of its kind. */
static const struct route plain_read = { .stages = IN(READ) };
static const struct route plain_mutation = { .stages = MUTATION };
static const struct route plain_record = { .stages = LOGGED };
static const struct route unknown;

const struct route *route_of(uint16_t opcode)
{
	if (opcode >= CFS_LOG_FENCE) {
		const unsigned index = opcode - CFS_LOG_FENCE;

		return index < CFS_ARRAY_SIZE(records) && records[index].stages ? &records[index] :
										  &plain_record;
	}
	if (opcode < CFS_ARRAY_SIZE(requests) &&
	    (requests[opcode].serve || requests[opcode].stages))
		return &requests[opcode];
	if (cfs_op_mutates(opcode))
		return &plain_mutation;
	return cfs_op_of(opcode)->kind == CFS_OP_KIND_READ ? &plain_read : &unknown;
}
