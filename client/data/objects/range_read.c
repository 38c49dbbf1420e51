// SPDX-License-Identifier: MIT
/* range_read.c - see range_read.h. */
#include "client/data/objects/range_read.h"

#include "base/crc32c.h"
#include "base/errname.h"
#include "client/core/client.h"

#include <claudefs/wire_pack.h>

struct cfs_file_pos cfs_range_file_pos(const struct cfs_data_ctx *g, uint64_t ino,
				       const struct cfs_data_fetch *f)
{
	const uint32_t skipped = f->unmasked ? 0 : f->obj_off - f->ext.obj_off;

	if (!g->c->o.link.creds && !(cfs_client_features(g->c) & CFS_FEAT_S3))
		return (struct cfs_file_pos){ 0 };
	return (struct cfs_file_pos){ cfs_cpu_to_le64(ino), cfs_cpu_to_le64(f->ext.off + skipped) };
}

static struct cfs_call make_call(struct cfs_range_read *rd, struct cfs_stored_range range,
				 uint32_t target, void *dst, bool unchecked)
{
	const uint32_t flags = (cfs_range_is_partial(range) ? CFS_OBJ_READ_EXACT : 0) |
			       (range.pos.ino ? CFS_OBJ_READ_FILE : 0) |
			       (range.unmasked ? CFS_OBJ_READ_UNMASKED : 0) |
			       (unchecked ? CFS_OBJ_READ_UNCHECKED : 0);

	rd->range = range;
	rd->target = target;
	rd->req.req = (struct cfs_obj_read_req){
		.oid = range.oid,
		.target = cfs_cpu_to_le32(target),
		.off = cfs_cpu_to_le32(range.off),
		.len = cfs_cpu_to_le32(range.len),
	};
	rd->req.opts = (struct cfs_obj_read_opts){ .flags = cfs_cpu_to_le32(flags) };
	rd->req.pos = range.pos;
	rd->body =
		(struct iovec){ &rd->req, sizeof(rd->req.req) + (flags ? sizeof(rd->req.opts) : 0) +
						  (range.pos.ino ? sizeof(rd->req.pos) : 0) };
	return (struct cfs_call){
		.opcode = CFS_OP_OBJ_READ,
		.body = &rd->body,
		.n_body = 1,
		.rep = &rd->rep,
		.rep_max = sizeof(rd->rep),
		.rep_payload = dst,
		.rep_payload_max = range.len,
	};
}

struct cfs_call cfs_range_read_call(struct cfs_range_read *rd, struct cfs_stored_range range,
				    uint32_t target, void *dst)
{
	return make_call(rd, range, target, dst, true);
}

static bool is_unchecked(const struct cfs_range_read *rd)
{
	return cfs_le32_to_cpu(rd->req.opts.flags) & CFS_OBJ_READ_UNCHECKED;
}

/* NULL, or what is wrong with the reply. */
static const char *check(const struct cfs_range_read *rd, const struct cfs_call *call)
{
	const struct cfs_stored_range *r = &rd->range;
	const uint32_t n_crcs =
		(r->off % CFS_CRC_BLOCK + r->len + CFS_CRC_BLOCK - 1) / CFS_CRC_BLOCK;
	const unsigned char *payload = call->rep_payload;

	if (call->rep_len != sizeof(rd->rep.rep) + n_crcs * sizeof(cfs_le32) ||
	    call->rep_payload_len != r->len || cfs_le32_to_cpu(rd->rep.rep.off) != r->off ||
	    cfs_le32_to_cpu(rd->rep.rep.len) != r->len)
		return "other bytes than asked for";
	if (cfs_le32_to_cpu(rd->rep.rep.obj_len) != r->stored_len)
		return "another length than the extent";
	for (uint32_t i = 0, off = 0; i < n_crcs; i++) {
		const uint32_t len =
			cfs_min(CFS_CRC_BLOCK - (r->off + off) % CFS_CRC_BLOCK, r->len - off);
		const uint32_t seed =
			!i && is_unchecked(rd) ? cfs_le32_to_cpu(rd->rep.rep.seed) : 0;

		if (cfs_crc32c(seed, payload + off, len) != cfs_le32_to_cpu(rd->rep.crcs[i]))
			return "a wrong checksum";
		off += len;
	}
	return NULL;
}

static void count(struct cfs_data_ctx *g, const struct cfs_range_read *rd)
{
	stat_add(g, reads_net, 1);
	stat_add(g, bytes_read_net, rd->range.len);
}

bool cfs_range_read_accept(struct cfs_data_ctx *g, const struct cfs_range_read *rd,
			   const struct cfs_call *call)
{
	if (check(rd, call))
		return false;
	count(g, rd);
	return true;
}

int cfs_range_read_finish(struct cfs_data_ctx *g, uint64_t ino, struct cfs_range_read *rd,
			  const struct cfs_call *call, int rc)
{
	const uint64_t owner = cfs_le64_to_cpu(rd->range.oid.owner);
	const uint64_t seq = cfs_le64_to_cpu(rd->range.oid.seq);
	const char *bad = rc ? NULL : check(rd, call);

	/* The target's own check tells a corrupt copy from a fault of the network. */
	if (is_unchecked(rd) && bad) {
		struct cfs_call again =
			make_call(rd, rd->range, rd->target, call->rep_payload, false);

		rc = cfs_call_target(g->c, rd->target, &again);
		bad = rc ? NULL : check(rd, &again);
	}
	if (bad || rc == CFS_E_CORRUPT) {
		cfs_err("inode %" PRIu64 ": copy of object %" PRIx64 ".%" PRIx64
			" on target %u: %s",
			ino, owner, seq, rd->target, bad ? bad : "the target finds it corrupt");
		return CFS_E_CORRUPT;
	}
	if (!rc) {
		count(g, rd);
	} else if (rc != CFS_E_NOOBJECT && !cfs_given_up(rc)) {
		if (rc < 0)
			cfs_client_avoid_target(g->c, rd->target);
		cfs_warn("inode %" PRIu64 ": object %" PRIx64 ".%" PRIx64
			 " on target %u cannot be read: %s",
			 ino, owner, seq, rd->target, cfs_error_name(rc));
	}
	return rc;
}
