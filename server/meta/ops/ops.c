// SPDX-License-Identifier: MIT
/* ops.c - see ops.h. */
#include "server/meta/atime.h"
#include "server/meta/ops/encryption.h"
#include "server/meta/generation.h"
#include "server/meta/junction/enrol.h"
#include "server/meta/junction/junction_i.h"
#include "server/meta/ops_i.h"
#include "server/meta/pack/pack_i.h"
#include "server/meta/rollback/rollback_i.h"
#include "server/meta/retention.h"
#include "server/meta/shards.h"
#include "server/meta/tier/tier_i.h"
#include "server/meta/standing.h"
#include "server/meta/cover/cover.h"
#include "server/meta/volume/elsewhere.h"
#include "server/meta/volume/inherit_i.h"
#include "server/meta/volume/trash_i.h"
#include "server/meta/volume/slices_i.h"
#include "server/meta/marks.h"
#include "server/meta/ops/spent_ids.h"
#include "server/meta/locks/proxy_locks.h"
#include "server/meta/writers.h"

#define STATUS_LIMIT 1024u

static int close_session(struct cfs_tx *t, const uint8_t *body, uint32_t len)
{
	(void)body;
	(void)len;
	return cfs_ms_op_session_leave(t, false);
}

static int fence(struct cfs_tx *t, const uint8_t *body, uint32_t len)
{
	const bool keep_replies = t->version >= CFS_LOG_VERSION_LEVEL_3;

	if (len == sizeof(struct cfs_fence_terms) && cfs_get_le32(body))
		return cfs_ms_op_session_leave(t, keep_replies);
	return cfs_ms_op_session_close(t, keep_replies);
}

static int noop(struct cfs_tx *t, const uint8_t *body, uint32_t len)
{
	(void)body;
	(void)len;
	return cfs_ms_op_noop(t);
}

static int purge(struct cfs_tx *t, const uint8_t *body, uint32_t len)
{
	(void)body;
	(void)len;
	return cfs_ms_op_purge(t);
}

static int reserve(struct cfs_tx *t, const uint8_t *body, uint32_t len)
{
	(void)body;
	return cfs_ms_op_reserve(t, len);
}

static int mover(struct cfs_tx *t, const uint8_t *body, uint32_t len)
{
	(void)body;
	return cfs_ms_op_mover(t, len);
}

static int index_objects(struct cfs_tx *t, const uint8_t *body, uint32_t len)
{
	(void)body;
	return cfs_ms_op_index(t, len);
}

static int fail(struct cfs_tx *t, const uint8_t *body, uint32_t len)
{
	const uint32_t status = len >= sizeof(cfs_le32) ? cfs_get_le32(body) : 0;

	(void)t;
	return status && status < STATUS_LIMIT ? (int)status : CFS_E_PROTO;
}

static const struct cfs_meta_op requests[] = {
	[CFS_OP_SESSION_OPEN] = { .kind = CFS_OP_KIND_MUTATION, .in_grace = true, .slotless = true, .footprint = cfs_ms_fp_session_open, .apply = cfs_ms_op_session_open },
	[CFS_OP_SESSION_CLOSE] = { .kind = CFS_OP_KIND_MUTATION, .scope = CFS_OP_SCOPE_ANY, .in_grace = true, .read_only = true, .no_permission = true, .slotless = true, .footprint = cfs_ms_fp_none, .apply = close_session },
	[CFS_OP_HEARTBEAT] = { .kind = CFS_OP_KIND_LEASE, .scope = CFS_OP_SCOPE_ANY, .in_grace = true, .read_only = true, .no_permission = true },
	/* see access_lease_max() */
	[CFS_OP_RECLAIM] = { .kind = CFS_OP_KIND_LEASE, .scope = CFS_OP_SCOPE_ANY, .in_grace = true, .read_only = true, .no_permission = true },
	[CFS_OP_LEASE_RETURN] = { .kind = CFS_OP_KIND_LEASE, .scope = CFS_OP_SCOPE_ANY, .in_grace = true, .read_only = true, .no_permission = true },
	[CFS_OP_RESUME] = { .kind = CFS_OP_KIND_LEASE, .scope = CFS_OP_SCOPE_ANY, .in_grace = true, .read_only = true, .no_permission = true },
	[CFS_OP_DELEGATE] = { .kind = CFS_OP_KIND_LEASE, .scope = CFS_OP_SCOPE_INODE,  },
	[CFS_OP_RANGE] = { .kind = CFS_OP_KIND_LEASE, .scope = CFS_OP_SCOPE_INODE, .no_permission = true },
	[CFS_OP_OUTCOME] = { .kind = CFS_OP_KIND_LEASE, .scope = CFS_OP_SCOPE_ANY, .read_only = true, .no_permission = true },
	[CFS_OP_ATIMES] = { .kind = CFS_OP_KIND_LEASE, .scope = CFS_OP_SCOPE_SPECIAL, .read_only = true },
	[CFS_OP_LOOKUP] = { .kind = CFS_OP_KIND_READ, .scope = CFS_OP_SCOPE_INODE, .read_only = true, .in_views = true, .read = cfs_ms_read_lookup },
	[CFS_OP_GETATTR] = { .kind = CFS_OP_KIND_READ, .scope = CFS_OP_SCOPE_INODE, .read_only = true, .no_permission = true, .in_views = true, .read = cfs_ms_read_getattr },
	[CFS_OP_READDIR] = { .kind = CFS_OP_KIND_READ, .scope = CFS_OP_SCOPE_INODE, .read_only = true, .in_views = true, .read = cfs_ms_read_readdir },
	[CFS_OP_READLINK] = { .kind = CFS_OP_KIND_READ, .scope = CFS_OP_SCOPE_INODE, .read_only = true, .no_permission = true, .in_views = true, .read = cfs_ms_read_readlink },
	[CFS_OP_GETXATTR] = { .kind = CFS_OP_KIND_READ, .scope = CFS_OP_SCOPE_INODE, .read_only = true, .in_views = true, .read = cfs_ms_read_getxattr },
	[CFS_OP_LISTXATTR] = { .kind = CFS_OP_KIND_READ, .scope = CFS_OP_SCOPE_INODE, .read_only = true, .no_permission = true, .in_views = true, .read = cfs_ms_read_listxattr },
	[CFS_OP_STATFS] = { .kind = CFS_OP_KIND_READ, .scope = CFS_OP_SCOPE_ANY, .read_only = true, .no_permission = true, .read = cfs_ms_read_statfs },
	[CFS_OP_OPEN] = { .kind = CFS_OP_KIND_READ, .scope = CFS_OP_SCOPE_INODE, .read_only = true, .in_views = true, .read = cfs_ms_read_open },
	[CFS_OP_EXTENTS] = { .kind = CFS_OP_KIND_READ, .scope = CFS_OP_SCOPE_INODE, .read_only = true, .in_views = true, .read = cfs_ms_read_extents },
	[CFS_OP_SEEK] = { .kind = CFS_OP_KIND_READ, .scope = CFS_OP_SCOPE_INODE, .read_only = true, .in_views = true, .read = cfs_ms_read_seek },
	[CFS_OP_GETLK] = { .kind = CFS_OP_KIND_READ, .scope = CFS_OP_SCOPE_INODE, .read_only = true, .no_permission = true, .read = cfs_ms_read_getlk },
	[CFS_OP_QUERY] = { .kind = CFS_OP_KIND_READ, .scope = CFS_OP_SCOPE_SPECIAL, .read_only = true, .read = cfs_ms_read_query },
	[CFS_OP_ALLOWANCE] = { .kind = CFS_OP_KIND_LEASE, .scope = CFS_OP_SCOPE_ANY, .no_permission = true },
	[CFS_OP_CONTROL] = { .kind = CFS_OP_KIND_MUTATION, .scope = CFS_OP_SCOPE_SPECIAL, .footprint = cfs_ms_fp_control, .apply = cfs_ms_op_control },
	[CFS_OP_MKNODE] = { .kind = CFS_OP_KIND_MUTATION, .scope = CFS_OP_SCOPE_INODE, .footprint = cfs_ms_fp_mknode, .apply = cfs_ms_op_mknode },
	[CFS_OP_LINK] = { .kind = CFS_OP_KIND_MUTATION, .scope = CFS_OP_SCOPE_SPECIAL, .footprint = cfs_ms_fp_link, .apply = cfs_ms_op_link },
	[CFS_OP_UNLINK] = { .kind = CFS_OP_KIND_MUTATION, .scope = CFS_OP_SCOPE_INODE, .footprint = cfs_ms_fp_unlink, .apply = cfs_ms_op_unlink },
	[CFS_OP_RENAME] = { .kind = CFS_OP_KIND_MUTATION, .scope = CFS_OP_SCOPE_SPECIAL, .footprint = cfs_ms_fp_rename, .apply = cfs_ms_op_rename },
	[CFS_OP_SETATTR] = { .kind = CFS_OP_KIND_MUTATION, .scope = CFS_OP_SCOPE_INODE, .footprint = cfs_ms_fp_setattr, .apply = cfs_ms_op_setattr },
	[CFS_OP_SETXATTR] = { .kind = CFS_OP_KIND_MUTATION, .scope = CFS_OP_SCOPE_INODE, .footprint = cfs_ms_fp_setxattr, .apply = cfs_ms_op_setxattr },
	[CFS_OP_COMMIT] = { .kind = CFS_OP_KIND_MUTATION, .scope = CFS_OP_SCOPE_SPECIAL, .footprint = cfs_ms_fp_commit, .apply = cfs_ms_op_commit },
	[CFS_OP_FALLOCATE] = { .kind = CFS_OP_KIND_MUTATION, .scope = CFS_OP_SCOPE_INODE, .footprint = cfs_ms_fp_fallocate, .apply = cfs_ms_op_fallocate },
	[CFS_OP_COPY] = { .kind = CFS_OP_KIND_MUTATION, .scope = CFS_OP_SCOPE_SPECIAL, .footprint = cfs_ms_fp_copy, .apply = cfs_ms_op_copy },
	[CFS_OP_LOCK] = { .kind = CFS_OP_KIND_MUTATION, .scope = CFS_OP_SCOPE_SPECIAL, .read_only = true, .footprint = cfs_ms_fp_lock, .apply = cfs_ms_op_lock, .read = cfs_ms_read_getlk },
	[CFS_OP_RELEASE] = { .kind = CFS_OP_KIND_MUTATION, .scope = CFS_OP_SCOPE_ANY, .read_only = true, .no_permission = true, .footprint = cfs_ms_fp_release, .apply = cfs_ms_op_release },
	[CFS_OP_RESERVE] = { .kind = CFS_OP_KIND_MUTATION, .scope = CFS_OP_SCOPE_ANY, .footprint = cfs_ms_fp_none, .apply = reserve },
	[CFS_OP_WRITER] = { .kind = CFS_OP_KIND_MUTATION, .scope = CFS_OP_SCOPE_INODE, .footprint = cfs_ms_fp_none, .apply = cfs_ms_op_writer },
	/* see delegate_admit() */
	[CFS_OP_INTENTS] = { .kind = CFS_OP_KIND_MUTATION, .scope = CFS_OP_SCOPE_ANY, .in_grace = true, .footprint = cfs_ms_fp_intents, .apply = cfs_ms_op_intents },
};

static const struct cfs_meta_op records[] = {
	/* NOLINTNEXTLINE(misc-redundant-expression): the first of the series */
	[CFS_LOG_FENCE -
	 CFS_LOG_FENCE] = { .kind = CFS_OP_KIND_INTERNAL, .slotless = true, .apply = fence },
	[CFS_LOG_DEAD_DONE - CFS_LOG_FENCE] = { .kind = CFS_OP_KIND_INTERNAL,
						.slotless = true,
						.apply = cfs_ms_op_dead_done },
	[CFS_LOG_MAP - CFS_LOG_FENCE] = { .kind = CFS_OP_KIND_INTERNAL,
					  .slotless = true,
					  .apply = cfs_ms_op_map },
	[CFS_LOG_NOOP -
	 CFS_LOG_FENCE] = { .kind = CFS_OP_KIND_INTERNAL, .slotless = true, .apply = noop },
	[CFS_LOG_FAIL - CFS_LOG_FENCE] = { .kind = CFS_OP_KIND_INTERNAL, .apply = fail },
	[CFS_LOG_PURGE -
	 CFS_LOG_FENCE] = { .kind = CFS_OP_KIND_INTERNAL, .slotless = true, .apply = purge },
	[CFS_LOG_MOVER -
	 CFS_LOG_FENCE] = { .kind = CFS_OP_KIND_INTERNAL, .slotless = true, .apply = mover },
	[CFS_LOG_RELOCATE - CFS_LOG_FENCE] = { .kind = CFS_OP_KIND_INTERNAL,
					       .slotless = true,
					       .apply = cfs_ms_op_relocate },
	[CFS_LOG_LOOKED - CFS_LOG_FENCE] = { .kind = CFS_OP_KIND_INTERNAL,
					     .slotless = true,
					     .apply = cfs_ms_op_looked },
	[CFS_LOG_DESTAGED - CFS_LOG_FENCE] = { .kind = CFS_OP_KIND_INTERNAL,
					       .slotless = true,
					       .apply = cfs_ms_op_destaged },
	[CFS_LOG_INDEX - CFS_LOG_FENCE] = { .kind = CFS_OP_KIND_INTERNAL,
					    .slotless = true,
					    .apply = index_objects },
	[CFS_LOG_LINK - CFS_LOG_FENCE] = { .kind = CFS_OP_KIND_INTERNAL,
					   .slotless = true,
					   .apply = cfs_ms_op_record_link },
	[CFS_LOG_TIER - CFS_LOG_FENCE] = { .kind = CFS_OP_KIND_INTERNAL,
					   .slotless = true,
					   .apply = cfs_ms_op_tier },
	[CFS_LOG_STEP - CFS_LOG_FENCE] = { .kind = CFS_OP_KIND_INTERNAL,
					   .slotless = true,
					   .apply = cfs_ms_op_step },
	[CFS_LOG_UNLINK - CFS_LOG_FENCE] = { .kind = CFS_OP_KIND_INTERNAL,
					     .slotless = true,
					     .footprint = cfs_ms_fp_unlink,
					     .apply = cfs_ms_op_job_unlink },
	[CFS_LOG_SNAPSHOT - CFS_LOG_FENCE] = { .kind = CFS_OP_KIND_INTERNAL,
					       .slotless = true,
					       .footprint = cfs_ms_fp_scheduled,
					       .apply = cfs_ms_op_scheduled },
	[CFS_LOG_SHARDS - CFS_LOG_FENCE] = { .kind = CFS_OP_KIND_INTERNAL,
					     .slotless = true,
					     .apply = cfs_ms_op_shards },
	[CFS_LOG_FOUND - CFS_LOG_FENCE] = { .kind = CFS_OP_KIND_INTERNAL,
					    .slotless = true,
					    .apply = cfs_ms_op_found },
	[CFS_LOG_RETIRE - CFS_LOG_FENCE] = { .kind = CFS_OP_KIND_INTERNAL,
					     .slotless = true,
					     .apply = cfs_ms_op_retire },
	[CFS_LOG_ANCHOR - CFS_LOG_FENCE] = { .kind = CFS_OP_KIND_INTERNAL,
					     .slotless = true,
					     .footprint = cfs_ms_fp_anchor,
					     .apply = cfs_ms_op_anchor },
	[CFS_LOG_JUNCTION - CFS_LOG_FENCE] = { .kind = CFS_OP_KIND_INTERNAL,
					       .slotless = true,
					       .footprint = cfs_ms_fp_junction,
					       .apply = cfs_ms_op_junction },
	[CFS_LOG_DECIDE - CFS_LOG_FENCE] = { .kind = CFS_OP_KIND_INTERNAL,
					     .apply = cfs_ms_op_decide },
	[CFS_LOG_COVER - CFS_LOG_FENCE] = { .kind = CFS_OP_KIND_INTERNAL,
					    .slotless = true,
					    .footprint = cfs_ms_fp_cover,
					    .apply = cfs_ms_op_cover },
	[CFS_LOG_ACCEPT - CFS_LOG_FENCE] = { .kind = CFS_OP_KIND_INTERNAL,
					     .slotless = true,
					     .apply = cfs_ms_op_accept },
	[CFS_LOG_ROLLBACK - CFS_LOG_FENCE] = { .kind = CFS_OP_KIND_INTERNAL,
					       .slotless = true,
					       .footprint = cfs_ms_fp_rollback,
					       .apply = cfs_ms_op_rollback },
	[CFS_LOG_STANDING - CFS_LOG_FENCE] = { .kind = CFS_OP_KIND_INTERNAL,
					       .slotless = true,
					       .apply = cfs_ms_op_standing },
	[CFS_LOG_REVOKE - CFS_LOG_FENCE] = { .kind = CFS_OP_KIND_INTERNAL,
					     .slotless = true,
					     .apply = cfs_ms_op_revoke },
	[CFS_LOG_RETENTION - CFS_LOG_FENCE] = { .kind = CFS_OP_KIND_INTERNAL,
						.slotless = true,
						.apply = cfs_ms_op_retention },
	[CFS_LOG_PACK - CFS_LOG_FENCE] = { .kind = CFS_OP_KIND_INTERNAL,
					   .slotless = true,
					   .apply = cfs_ms_op_pack },
	[CFS_LOG_PACK_SEEN - CFS_LOG_FENCE] = { .kind = CFS_OP_KIND_INTERNAL,
						.slotless = true,
						.apply = cfs_ms_op_pack_seen },
	[CFS_LOG_TIGHTEN - CFS_LOG_FENCE] = { .kind = CFS_OP_KIND_INTERNAL,
					      .slotless = true,
					      .apply = cfs_ms_op_tighten },
	[CFS_LOG_ATIMES - CFS_LOG_FENCE] = { .kind = CFS_OP_KIND_INTERNAL,
					     .slotless = true,
					     .apply = cfs_ms_op_atimes },
	[CFS_LOG_MARKS - CFS_LOG_FENCE] = { .kind = CFS_OP_KIND_INTERNAL,
					    .slotless = true,
					    .apply = cfs_ms_op_marks },
	[CFS_LOG_SLICE - CFS_LOG_FENCE] = { .kind = CFS_OP_KIND_INTERNAL,
					    .slotless = true,
					    .apply = cfs_ms_op_slice },
	[CFS_LOG_ENROL - CFS_LOG_FENCE] = { .kind = CFS_OP_KIND_INTERNAL,
					    .slotless = true,
					    .footprint = cfs_ms_fp_enrol,
					    .apply = cfs_ms_op_enrol },
	[CFS_LOG_INHERIT - CFS_LOG_FENCE] = { .kind = CFS_OP_KIND_INTERNAL,
					      .slotless = true,
					      .footprint = cfs_ms_fp_inherit,
					      .apply = cfs_ms_op_inherit },
	[CFS_LOG_TRIM - CFS_LOG_FENCE] = { .kind = CFS_OP_KIND_INTERNAL,
					   .slotless = true,
					   .apply = cfs_ms_op_trim },
	[CFS_LOG_SPEND_IDS - CFS_LOG_FENCE] = { .kind = CFS_OP_KIND_INTERNAL,
						.slotless = true,
						.apply = cfs_ms_op_spend_ids },
	[CFS_LOG_REQUIRE_ENCRYPTION - CFS_LOG_FENCE] = { .kind = CFS_OP_KIND_INTERNAL,
							 .slotless = true,
							 .apply = cfs_ms_op_require_encryption },
};

const struct cfs_meta_op *cfs_op_of(uint16_t opcode)
{
	static const struct cfs_meta_op unknown;

	if (opcode < CFS_ARRAY_SIZE(requests))
		return &requests[opcode];
	if (opcode >= CFS_LOG_FENCE && opcode - CFS_LOG_FENCE < CFS_ARRAY_SIZE(records))
		return &records[opcode - CFS_LOG_FENCE];
	return &unknown;
}
