/* SPDX-License-Identifier: MIT */
/*
 * data_fetch.c - reads pieces of objects from their targets, several at once, and checks every 64 KiB block before
 * anybody sees a byte of it. A copy that is missing, rotten or out of reach makes the next one be tried.
 * Erasure-coded objects are left to coded_read.c. No state; any thread.
 *
 * Only the wanted range crosses the network, straight into f->dst. A caller that wants to cache
 * the bytes, or more than those, sets f->blk_off and f->blk_len and finds that range in f->bounce.
 */
#include "client/core/failover.h"
#include "client/data/objects/local.h"
#include "client/data/objects/target_wait.h"

#include "client/core/placement.h"
#include "client/core/stall.h"
#include "client/core/usage/accounts.h"

struct try {
	uint32_t targets[CFS_DATA_REPLICAS_MAX + 1];
	unsigned n_targets, tried;
	bool gave_way;			/* a slow target is asked again after the others */
	bool missing;			/* some target says that there is no such object */
	bool out_of_reach;		/* some target is up, but has not answered */
	bool stranger;			/* the target is none of its own, and knows only of S3 */
	struct cfs_range_read read;
};

static void *where(struct cfs_data_fetch *f)
{
	return f->bounce ? f->bounce : f->dst;
}

/* spread by place, so that one file's blocks come from all copies of a rank */
unsigned cfs_data_sources(struct cfs_data_ctx *g, const struct cfs_stored_range *range, uint32_t *ret_targets)
{
	enum rank { NEAR, RACK, GOOD, AVOIDED } ranks[CFS_DATA_REPLICAS_MAX];
	uint32_t copies[CFS_DATA_REPLICAS_MAX];
	const unsigned n = cfs_client_copies(g->c, &range->oid, copies, CFS_DATA_REPLICAS_MAX);
	const unsigned first = (unsigned)(cfs_le64_to_cpu(range->oid.seq) + (range->off >> 20));
	unsigned at = 0;

	for (unsigned i = 0; i < n; i++)
		ranks[i] = n == 1 ? GOOD : !cfs_client_target_good(g->c, copies[i]) ? AVOIDED :
			   cfs_local_is_near(g, copies[i]) ? NEAR : cfs_local_shares_rack(g, copies[i]) ? RACK : GOOD;
	for (enum rank rank = NEAR; rank <= AVOIDED; rank++)
		for (unsigned i = 0; i < n; i++)
			if (ranks[(first % n + i) % n] == rank)
				ret_targets[at++] = copies[(first % n + i) % n];
	return n;
}

static struct cfs_stored_range range_of(const struct cfs_data_fetch *f)
{
	return (struct cfs_stored_range){ .oid = f->ext.oid, .stored_len = f->ext.obj_len, .off = f->blk_off, .len = f->blk_len };
}

static bool is_coded(const struct cfs_data_fetch *f)
{
	return cfs_pg_pool(cfs_oid_pg(&f->ext.oid)) != CFS_POOL_REPLICATED;
}

static int prepare(struct cfs_data_ctx *g, struct cfs_data_fetch *f, struct try *t)
{
	struct cfs_stored_range range;
	bool to_cache = f->blk_len;

	if (!to_cache) {
		f->blk_off = f->obj_off;
		f->blk_len = f->len;
	}
	CFS_ASSERT(f->len && f->blk_off <= f->obj_off && (uint64_t)f->blk_off + f->blk_len <= f->ext.obj_len &&
		   (uint64_t)f->obj_off + f->len <= (uint64_t)f->blk_off + f->blk_len);
	t->n_targets = t->tried = 0;
	t->missing = t->stranger = t->gave_way = t->out_of_reach = false;
	f->rc = -EIO;
	f->bounce = NULL;
	f->met_damage = f->met_io_error = f->bucket_failed = false;
	if (to_cache && !(f->bounce = malloc(f->blk_len)))
		return f->rc = -ENOMEM;
	if (is_coded(f))
		return 0;
	range = range_of(f);
	t->n_targets = cfs_data_sources(g, &range, t->targets);
	if (!t->n_targets)
		cfs_warn("object %" PRIx64 ".%" PRIx64 ": the cluster map does not say where it is",
			 cfs_le64_to_cpu(f->ext.oid.owner), cfs_le64_to_cpu(f->ext.oid.seq));
	else if (cfs_client_target_good(g->c, t->targets[0]) && cfs_local_fetch(g, t->targets[0], &range, where(f)))
		f->rc = 0;
	return 0;
}

static void judge(struct cfs_data_ctx *g, uint64_t ino, struct cfs_data_fetch *f, struct try *t,
		  const struct cfs_call *call, int rc)
{
	rc = cfs_range_read_finish(g, ino, &t->read, call, rc);
	if (rc == -ETIME && call->gives_way) {
		t->targets[t->n_targets++] = t->read.target;
		t->gave_way = true;
	}
	t->out_of_reach |= cfs_target_is_out_of_reach(g->c, t->read.target, rc);
	f->met_damage |= rc == CFS_E_CORRUPT;
	f->bucket_failed = rc == EIO && t->stranger && f->met_io_error;
	f->met_io_error |= rc == EIO;
	if (!rc || cfs_given_up(rc))
		f->rc = rc;
	else if (rc == CFS_E_NOOBJECT)
		t->missing = !t->stranger;
}

/* ask one more copy of each that is not there yet; false: nothing left to ask */
static bool round_trip(struct cfs_data_ctx *g, uint64_t ino, struct cfs_data_fetch *f, struct try *t, unsigned n)
{
	struct cfs_call calls[CFS_DATA_FETCH_MAX];
	uint32_t targets[CFS_DATA_FETCH_MAX];
	int which[CFS_DATA_FETCH_MAX], rc[CFS_DATA_FETCH_MAX];
	unsigned m = 0;

	for (unsigned i = 0; i < n; i++) {
		struct cfs_stored_range range;

		if (f[i].rc != -EIO || t[i].tried == t[i].n_targets)
			continue;
		targets[m] = t[i].targets[t[i].tried++];
		range = range_of(&f[i]);
		range.pos = cfs_range_file_pos(g, ino, &f[i]);
		range.unmasked = f[i].unmasked;
		calls[m] = cfs_range_read_call(&t[i].read, range, targets[m], where(&f[i]));
		calls[m].gives_way = !t[i].gave_way && t[i].tried < t[i].n_targets;
		which[m++] = (int)i;
	}
	if (!m)
		return false;
	if (m == 1)
		rc[0] = cfs_call_target(g->c, targets[0], &calls[0]);
	else
		cfs_call_targets(g->c, targets, calls, rc, m);
	for (unsigned k = 0; k < m; k++)
		judge(g, ino, &f[which[k]], &t[which[k]], &calls[k], rc[k]);
	return true;
}

/* Any target can read an object from S3, so one that is there does not depend on its own. False: no need */
static bool turn_to_others(struct cfs_data_ctx *g, struct cfs_data_fetch *f, struct try *t, unsigned n)
{
	bool any = false;

	for (unsigned i = 0; i < n && cfs_client_features(g->c) & CFS_FEAT_S3; i++)
		if ((f[i].rc == -EIO || f[i].rc == -EHOSTUNREACH) && !t[i].missing &&
		    cfs_client_any_target(g->c, cfs_oid_hash(&f[i].ext.oid), t[i].targets)) {
			t[i].out_of_reach |= f[i].rc == -EHOSTUNREACH;
			f[i].rc = -EIO;
			t[i].n_targets = 1;
			t[i].tried = 0;
			t[i].stranger = any = true;
		}
	return any;
}

/* A range gets -EHOSTUNREACH if a target that is out of reach may have it. */
static void fetch_once(struct cfs_data_ctx *g, uint64_t ino, struct cfs_data_fetch *f, unsigned n)
{
	struct cfs_data_fetch *coded[CFS_DATA_FETCH_MAX];
	struct try t[CFS_DATA_FETCH_MAX];
	unsigned n_coded = 0;

	CFS_ASSERT(n <= CFS_DATA_FETCH_MAX);
	for (unsigned i = 0; i < n; i++)
		if (!prepare(g, &f[i], &t[i]) && is_coded(&f[i]))
			coded[n_coded++] = &f[i];
	if (n_coded)
		cfs_coded_read(g, ino, coded, n_coded);
	while (round_trip(g, ino, f, t, n))
		;
	if (turn_to_others(g, f, t, n))
		round_trip(g, ino, f, t, n);
	for (unsigned i = 0; i < n; i++) {
		if (f[i].rc == -EIO && t[i].out_of_reach)
			f[i].rc = -EHOSTUNREACH;
		if (f[i].rc == -EIO && t[i].missing)
			f[i].rc = -ESTALE;
		if (!f[i].rc && f[i].bounce)
			memcpy(f[i].dst, f[i].bounce + (f[i].obj_off - f[i].blk_off), f[i].len);
	}
}

/* Without a leader the map may be outdated, so the caller waits for one and plans again. */
static void await_targets(struct cfs_data_ctx *g, uint64_t ino, struct cfs_data_fetch *f,
			  uint64_t since_ns)
{
	while (f->rc == -EHOSTUNREACH && !cfs_client_was_cut_off(g->c, ino, since_ns) &&
	       cfs_target_await_read(g->c, ino, &f->rc, &since_ns)) {
		if (!f->bounce)
			f->blk_len = 0;
		free(f->bounce);
		fetch_once(g, ino, f, 1);
	}
}

static void fetch_ranges(struct cfs_data_ctx *g, uint64_t ino, struct cfs_data_fetch *f, unsigned n)
{
	const uint64_t since_ns = cfs_boot_ns();

	cfs_fetch_yields_to(g->c, cfs_target_holds_up_recall, ino);
	fetch_once(g, ino, f, n);
	for (unsigned i = 0; i < n; i++)
		await_targets(g, ino, &f[i], since_ns);
	cfs_fetch_yields_to(g->c, NULL, 0);
}

/* every copy is damaged, but perhaps not in the same block */
static void fetch_by_blocks(struct cfs_data_ctx *g, uint64_t ino, struct cfs_data_fetch *f)
{
	free(f->bounce);
	f->bounce = NULL;
	f->rc = 0;
	for (uint32_t done = 0; done < f->len && !f->rc;) {
		struct cfs_data_fetch part = { .ext = f->ext, .obj_off = f->obj_off + done, .dst = (char *)f->dst + done };

		part.len = cfs_min(f->len - done, CFS_CRC_BLOCK - part.obj_off % CFS_CRC_BLOCK);
		fetch_ranges(g, ino, &part, 1);
		free(part.bounce);
		f->rc = part.rc;
		done += part.len;
	}
}

void cfs_data_fetch(struct cfs_data_ctx *g, uint64_t ino, struct cfs_data_fetch *f, unsigned n)
{
	bool complete = true;

	fetch_ranges(g, ino, f, n);
	for (unsigned i = 0; i < n; i++) {
		if (!f[i].rc)
			cfs_payer_charge(cfs_payer_current(), CFS_USAGE_READ_BYTES, cfs_max(f[i].len, f[i].blk_len));
		complete &= !f[i].rc;
	}
	if (complete)
		cfs_stall_end(g->c);
	for (unsigned i = 0; i < n; i++)
		if (f[i].rc == -EIO && f[i].met_damage && f[i].obj_off % CFS_CRC_BLOCK + f[i].len > CFS_CRC_BLOCK)
			fetch_by_blocks(g, ino, &f[i]);
}
