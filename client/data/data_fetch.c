/* SPDX-License-Identifier: MIT */
/*
 * data_fetch.c - reads pieces of objects from their targets, several at once, and checks every 64 KiB block before
 * anybody sees a byte of it. A copy that is missing, rotten or out of reach makes the next one be tried.
 * No state; any thread.
 *
 * Only the wanted range crosses the network, straight into f->dst. A caller that wants to cache
 * the bytes, or more than those, sets f->blk_off and f->blk_len and finds that range in f->bounce.
 * A server without CFS_FEAT_EXACT_READ sends whole blocks, which also go to f->bounce.
 */
#include "client/data/data_i.h"

#include "base/crc32c.h"
#include "base/log.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define CRCS_MAX	(CFS_OBJECT_CRCS + 1)

struct try {
	uint32_t targets[CFS_DATA_REPLICAS_MAX];
	unsigned n_targets, tried;
	bool missing;			/* some target says that there is no such object */
	struct {
		struct cfs_obj_read_req req;
		struct cfs_obj_read_opts opts;	/* sent if is_partial() */
	} req;
	struct iovec body;
	struct {
		struct cfs_obj_read_rep rep;
		cfs_le32 crcs[CRCS_MAX];
	} rep;
};

static void *where(struct cfs_data_fetch *f)
{
	return f->bounce ? f->bounce : f->dst;
}

/*
 * In which order the copies are asked: spread by place, so that one file's blocks come from all of them; those last that are away,
 * or have just not answered.
 */
static void order(struct cfs_data_ctx *g, const struct cfs_data_fetch *f, struct try *t)
{
	uint32_t good[CFS_DATA_REPLICAS_MAX], others[CFS_DATA_REPLICAS_MAX];
	unsigned n_good = 0, n_others = 0, first;

	if (t->n_targets < 2)
		return;
	first = (unsigned)(cfs_le64_to_cpu(f->ext.oid.seq) + (f->blk_off >> 20)) % t->n_targets;
	for (unsigned i = 0; i < t->n_targets; i++) {
		uint32_t target = t->targets[(first + i) % t->n_targets];

		if (cfs_client_target_good(g->c, target))
			good[n_good++] = target;
		else
			others[n_others++] = target;
	}
	memcpy(t->targets, good, n_good * sizeof(good[0]));
	memcpy(t->targets + n_good, others, n_others * sizeof(others[0]));
}

/* does the range to be fetched begin or end inside a checksum block? */
static bool is_partial(const struct cfs_data_fetch *f)
{
	uint32_t end = f->blk_off + f->blk_len;

	return f->blk_off % CFS_CRC_BLOCK || (end % CFS_CRC_BLOCK && end != f->ext.obj_len);
}

static int alloc_bounce(struct cfs_data_fetch *f)
{
	free(f->bounce);
	f->bounce = malloc(f->blk_len);
	return f->bounce ? 0 : (f->rc = -ENOMEM);
}

static int widen_to_blocks(struct cfs_data_fetch *f)
{
	uint64_t end = cfs_align_up((uint64_t)f->blk_off + f->blk_len, CFS_CRC_BLOCK);

	f->blk_off = (uint32_t)cfs_align_down(f->blk_off, CFS_CRC_BLOCK);
	f->blk_len = (uint32_t)cfs_min(end, f->ext.obj_len) - f->blk_off;
	return alloc_bounce(f);
}

static int prepare(struct cfs_data_ctx *g, struct cfs_data_fetch *f, struct try *t)
{
	bool to_cache = f->blk_len;

	if (!to_cache) {
		f->blk_off = f->obj_off;
		f->blk_len = f->len;
	}
	CFS_ASSERT(f->len && f->blk_off <= f->obj_off && (uint64_t)f->blk_off + f->blk_len <= f->ext.obj_len &&
		   (uint64_t)f->obj_off + f->len <= (uint64_t)f->blk_off + f->blk_len);
	t->tried = 0;
	t->missing = false;
	f->rc = -EIO;
	f->bounce = NULL;
	if (is_partial(f) && !(cfs_client_features(g->c) & CFS_FEAT_EXACT_READ)) {
		if (widen_to_blocks(f))
			return f->rc;
	} else if (to_cache && alloc_bounce(f)) {
		return f->rc;
	}
	t->n_targets = cfs_client_copies(g->c, &f->ext.oid, t->targets, CFS_DATA_REPLICAS_MAX);
	if (!t->n_targets)
		cfs_warn("object %" PRIx64 ".%" PRIx64 ": the cluster map does not say where it is",
			 cfs_le64_to_cpu(f->ext.oid.owner), cfs_le64_to_cpu(f->ext.oid.seq));
	order(g, f, t);
	return 0;
}

/* 0 or what is wrong with the answer */
static const char *check(const struct cfs_data_fetch *f, const struct try *t, const struct cfs_call *call)
{
	uint32_t n_crcs = (f->blk_off % CFS_CRC_BLOCK + f->blk_len + CFS_CRC_BLOCK - 1) / CFS_CRC_BLOCK;
	const unsigned char *p = call->rep_payload;

	if (call->rep_len != sizeof(t->rep.rep) + n_crcs * sizeof(cfs_le32) || call->rep_payload_len != f->blk_len ||
	    cfs_le32_to_cpu(t->rep.rep.off) != f->blk_off || cfs_le32_to_cpu(t->rep.rep.len) != f->blk_len)
		return "other bytes than asked for";
	if (cfs_le32_to_cpu(t->rep.rep.obj_len) != f->ext.obj_len)
		return "another length than the extent";
	for (uint32_t i = 0, off = 0, len; i < n_crcs; i++, off += len) {
		len = cfs_min(CFS_CRC_BLOCK - (f->blk_off + off) % CFS_CRC_BLOCK, f->blk_len - off);
		if (cfs_crc32c(0, p + off, len) != cfs_le32_to_cpu(t->rep.crcs[i]))
			return "a wrong checksum";
	}
	return NULL;
}

static void cannot_read(struct cfs_data_ctx *g, uint64_t ino, const struct cfs_data_fetch *f, uint32_t target, int rc)
{
	if (rc < 0)	/* it does not answer */
		cfs_client_avoid_target(g->c, target);
	cfs_warn("inode %" PRIx64 ": object %" PRIx64 ".%" PRIx64 " on target %u cannot be read: error %d", ino,
		 cfs_le64_to_cpu(f->ext.oid.owner), cfs_le64_to_cpu(f->ext.oid.seq), target, rc);
}

static void judge(struct cfs_data_ctx *g, uint64_t ino, struct cfs_data_fetch *f, struct try *t,
		  const struct cfs_call *call, uint32_t target, int rc)
{
	const char *bad = rc ? NULL : check(f, t, call);

	if (!rc && !bad) {
		f->rc = 0;
		stat_add(g, reads_net, 1);
		stat_add(g, bytes_read_net, f->blk_len);
		return;
	}
	if (rc == CFS_E_PROTO && is_partial(f)) {
		/* The features are the leader's. During an upgrade, this server may be older. */
		widen_to_blocks(f);
		t->tried--;
		return;
	}
	if (cfs_given_up(rc))
		f->rc = rc;
	else if (rc == CFS_E_NOOBJECT)
		t->missing = true;
	else if (bad || rc == CFS_E_CORRUPT)
		cfs_err("inode %" PRIx64 ": copy of object %" PRIx64 ".%" PRIx64 " on target %u: %s", ino,
			cfs_le64_to_cpu(f->ext.oid.owner), cfs_le64_to_cpu(f->ext.oid.seq), target,
			bad ? bad : "the target finds it corrupt");
	else
		cannot_read(g, ino, f, target, rc);
}

/* ask one more copy of each that is not there yet; false: nothing left to ask */
static bool round_trip(struct cfs_data_ctx *g, uint64_t ino, struct cfs_data_fetch *f, struct try *t, unsigned n)
{
	struct cfs_call calls[CFS_DATA_FETCH_MAX];
	uint32_t targets[CFS_DATA_FETCH_MAX];
	int which[CFS_DATA_FETCH_MAX], rc[CFS_DATA_FETCH_MAX];
	unsigned m = 0;

	for (unsigned i = 0; i < n; i++) {
		if (f[i].rc != -EIO || t[i].tried == t[i].n_targets)
			continue;
		targets[m] = t[i].targets[t[i].tried++];
		t[i].req.req = (struct cfs_obj_read_req){
			.oid = f[i].ext.oid, .target = cfs_cpu_to_le32(targets[m]),
			.off = cfs_cpu_to_le32(f[i].blk_off), .len = cfs_cpu_to_le32(f[i].blk_len),
		};
		t[i].req.opts = (struct cfs_obj_read_opts){ .flags = cfs_cpu_to_le32(CFS_OBJ_READ_EXACT) };
		t[i].body = (struct iovec){ &t[i].req, is_partial(&f[i]) ? sizeof(t[i].req) : sizeof(t[i].req.req) };
		calls[m] = (struct cfs_call){
			.opcode = CFS_OP_OBJ_READ, .body = &t[i].body, .n_body = 1, .rep = &t[i].rep,
			.rep_max = sizeof(t[i].rep), .rep_payload = where(&f[i]), .rep_payload_max = f[i].blk_len,
		};
		which[m++] = (int)i;
	}
	if (!m)
		return false;
	if (m == 1)
		rc[0] = cfs_call_target(g->c, targets[0], &calls[0]);
	else
		cfs_call_targets(g->c, targets, calls, rc, m);
	for (unsigned k = 0; k < m; k++)
		judge(g, ino, &f[which[k]], &t[which[k]], &calls[k], targets[k], rc[k]);
	return true;
}

void cfs_data_fetch(struct cfs_data_ctx *g, uint64_t ino, struct cfs_data_fetch *f, unsigned n)
{
	struct try t[CFS_DATA_FETCH_MAX];

	CFS_ASSERT(n <= CFS_DATA_FETCH_MAX);
	for (unsigned i = 0; i < n; i++)
		prepare(g, &f[i], &t[i]);
	while (round_trip(g, ino, f, t, n))
		;
	for (unsigned i = 0; i < n; i++) {
		if (f[i].rc == -EIO && t[i].missing)
			f[i].rc = -ESTALE;
		if (!f[i].rc && f[i].bounce)
			memcpy(f[i].dst, f[i].bounce + (f[i].obj_off - f[i].blk_off), f[i].len);
	}
}
