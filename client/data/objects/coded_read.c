// SPDX-License-Identifier: MIT
/*
 * coded_read.c - see docs/internals/placement.md.
 *
 * A range is cut into one part for each data fragment that it touches. The parts of all objects are
 * requested together, straight into their destination. One that does not arrive is rebuilt from the
 * same range of other fragments. Both steps first use only targets that are expected to answer, and
 * are repeated with less promising ones while parts are lacking.
 */

#include "client/core/placement.h"
#include "client/data/objects/local.h"
#include "client/data/objects/target_wait.h"

#define BATCH_MAX 32u /* requests in flight */
#define ASKED_MAX (1 + CFS_MAP_PREVIOUS_MAX)

/* Which targets may be asked. */
enum reach {
	REACH_GOOD,
	REACH_UP, /* also those that failed recently */
	REACH_ALL, /* also those that are down: the map may be late, and the alternative is EIO */
};

/* A range of one fragment. */
struct part {
	uint8_t *bytes;
	uint32_t slot, off, len; /* len 0: unused */
	bool valid;
	uint32_t n_asked, asked[ASKED_MAX]; /* targets */
};

struct object {
	struct cfs_data_fetch *fetch; /* rc is -EIO while the read goes on */
	struct cfs_location at;
	uint32_t fragment_len;
	uint32_t missing; /* bit mask of the slots for which a holder had no fragment */
	bool out_of_reach; /* some holder is up, but has not answered */
	struct part wanted[CFS_EC_WIDTH_MAX]; /* by slot */
};

struct reader {
	struct cfs_data_ctx *g;
	uint64_t ino;
	enum reach reach;
	int given_up; /* see cfs_given_up(); no request follows */
	unsigned n_queued;
	struct {
		struct object *obj;
		struct part *part;
		struct cfs_range_read read;
	} queued[BATCH_MAX];
	struct cfs_call calls[BATCH_MAX];
	uint32_t targets[BATCH_MAX];
	struct object objects[];
};

/* ---- requests ---- */

static void send_queued(struct reader *r)
{
	int rc[BATCH_MAX] = { 0 };

	if (r->n_queued == 1)
		rc[0] = cfs_call_target(r->g->c, r->targets[0], &r->calls[0]);
	else if (r->n_queued)
		cfs_call_targets(r->g->c, r->targets, r->calls, rc, r->n_queued);
	for (unsigned i = 0; i < r->n_queued; i++) {
		struct part *part = r->queued[i].part;
		const int result = cfs_range_read_finish(r->g, r->ino, &r->queued[i].read,
							 &r->calls[i], rc[i]);

		part->valid = !result;
		part->n_asked -=
			result == -ETIME; /* it is avoided now, and a later pass may need it */
		r->queued[i].obj->fetch->met_damage |= result == CFS_E_CORRUPT;
		r->queued[i].obj->fetch->met_io_error |= result == EIO;
		r->queued[i].obj->out_of_reach |=
			cfs_target_is_out_of_reach(r->g->c, r->targets[i], result);
		if (result == CFS_E_NOOBJECT)
			r->queued[i].obj->missing |= 1u << part->slot;
		else if (cfs_given_up(result))
			r->given_up = result;
	}
	r->n_queued = 0;
}

static bool was_asked(const struct part *part, uint32_t target)
{
	for (uint32_t i = 0; i < part->n_asked; i++)
		if (part->asked[i] == target)
			return true;
	return false;
}

static bool in_reach(const struct reader *r, const struct cfs_holder *holder)
{
	if (r->reach == REACH_GOOD)
		return cfs_client_target_good(r->g->c, holder->target);
	return holder->up || r->reach == REACH_ALL;
}

/* The slot's target, then its previous holders. NULL if none is left. */
static const struct cfs_holder *next_holder(const struct reader *r, const struct object *obj,
					    const struct part *part)
{
	const struct cfs_placement *group = &obj->at.group;

	if (r->given_up || part->n_asked == ASKED_MAX)
		return NULL;
	for (const struct cfs_holder *h = group->holders; h < group->holders + group->n_holders;
	     h++)
		if (h->slot == part->slot && !was_asked(part, h->target) && in_reach(r, h))
			return h;
	return NULL;
}

static void queue(struct reader *r, struct object *obj, struct part *part, uint32_t target)
{
	const struct cfs_stored_range range = {
		.oid = cfs_oid_stored(&obj->fetch->ext.oid, part->slot),
		.stored_len = obj->fragment_len,
		.off = part->off,
		.len = part->len,
		.pos = cfs_range_file_pos(r->g, r->ino, obj->fetch),
		.unmasked = obj->fetch->unmasked,
	};
	const unsigned i = r->n_queued;

	part->asked[part->n_asked++] = target;
	part->valid = r->reach == REACH_GOOD && cfs_local_fetch(r->g, target, &range, part->bytes);
	if (part->valid)
		return;
	r->n_queued++;
	r->queued[i].obj = obj;
	r->queued[i].part = part;
	r->targets[i] = target;
	r->calls[i] = cfs_range_read_call(&r->queued[i].read, range, target, part->bytes);
	r->calls[i].gives_way = r->reach == REACH_GOOD;
	if (r->n_queued == BATCH_MAX)
		send_queued(r);
}

static bool is_lacking(const struct part *part)
{
	return part->len && !part->valid;
}

/* Asks one more holder for each part that is lacking. False if there was none to ask. */
static bool ask_holders(struct reader *r, unsigned n)
{
	bool asked = false;

	for (struct object *obj = r->objects; obj < r->objects + n; obj++) {
		for (uint32_t slot = 0; obj->fetch->rc == -EIO && slot < obj->at.group.data;
		     slot++) {
			struct part *part = &obj->wanted[slot];
			const struct cfs_holder *h =
				is_lacking(part) ? next_holder(r, obj, part) : NULL;

			if (h) {
				queue(r, obj, part, h->target);
				asked = true;
			}
		}
	}
	send_queued(r);
	return asked;
}

/* ---- rebuilding ---- */

struct sources {
	uint32_t n, slots[CFS_EC_WIDTH_MAX];
	const uint8_t *bytes[CFS_EC_WIDTH_MAX];
};

/* Adds @part if it has the range of @lost. */
static bool add_source(struct sources *s, const struct part *part, const struct part *lost)
{
	if (!part->valid || part->off > lost->off || part->off + part->len < lost->off + lost->len)
		return false;
	s->slots[s->n] = part->slot;
	s->bytes[s->n++] = part->bytes + (lost->off - part->off);
	return true;
}

/* Points a spare part at the range of @lost, unless it is there already. */
static void aim_spare(struct part *spare, uint32_t slot, const struct part *lost)
{
	if (spare->off == lost->off && spare->len == lost->len)
		return;
	free(spare->bytes);
	*spare = (struct part){ .slot = slot, .off = lost->off, .len = lost->len };
}

/* Reads other fragments into @spares, by slot, until @lost can be computed. 0, -EIO or -ENOMEM. */
static int rebuild_part(struct reader *r, struct object *obj, struct part *lost,
			struct part *spares)
{
	const struct cfs_placement *group = &obj->at.group;

	for (;;) {
		const struct cfs_holder *candidates[CFS_EC_WIDTH_MAX];
		struct sources have = { 0 };
		uint32_t n_candidates = 0, n_needed;

		for (uint32_t slot = 0; slot < group->width; slot++) {
			const struct part *wanted = &obj->wanted[slot];

			if (add_source(&have, wanted, lost) ||
			    add_source(&have, &spares[slot], lost))
				continue;
			/* Its holders have just failed to deliver this very range. */
			if (wanted->off == lost->off && wanted->len == lost->len)
				continue;
			aim_spare(&spares[slot], slot, lost);
			candidates[n_candidates] = next_holder(r, obj, &spares[slot]);
			n_candidates += candidates[n_candidates] != NULL;
		}
		if (have.n >= group->data) {
			cfs_ec_rebuild(group->pool, lost->len, have.slots, have.bytes, lost->slot,
				       lost->bytes);
			lost->valid = true;
			stat_add(r->g, reads_degraded, 1);
			return 0;
		}
		n_needed = group->data - have.n;
		if (n_candidates < n_needed)
			return -EIO;
		for (uint32_t i = 0; i < n_needed; i++) {
			struct part *spare = &spares[candidates[i]->slot];

			if (!spare->bytes)
				spare->bytes = malloc(spare->len);
			if (!spare->bytes) {
				send_queued(r);
				return -ENOMEM;
			}
			queue(r, obj, spare, candidates[i]->target);
		}
		send_queued(r);
	}
}

static int rebuild_lacking(struct reader *r, struct object *obj)
{
	struct part spares[CFS_EC_WIDTH_MAX] = { 0 };
	int rc = 0;

	for (uint32_t slot = 0; !rc && slot < obj->at.group.data; slot++)
		if (is_lacking(&obj->wanted[slot]))
			rc = rebuild_part(r, obj, &obj->wanted[slot], spares);
	for (uint32_t slot = 0; slot < CFS_EC_WIDTH_MAX; slot++)
		free(spares[slot].bytes);
	return rc;
}

/* ---- objects ---- */

static bool plan(struct reader *r, struct object *obj, struct cfs_data_fetch *f)
{
	uint8_t *dst = f->bounce ? f->bounce : f->dst;

	*obj = (struct object){ .fetch = f };
	if (!cfs_client_locate(r->g->c, &f->ext.oid, &obj->at)) {
		cfs_warn("object %" PRIx64 ".%" PRIx64 ": the cluster map does not say where it is",
			 cfs_le64_to_cpu(f->ext.oid.owner), cfs_le64_to_cpu(f->ext.oid.seq));
		return false;
	}
	obj->fragment_len = cfs_fragment_len(obj->at.group.pool, f->ext.obj_len);
	for (uint32_t done = 0; done < f->blk_len;) {
		const uint32_t slot = (f->blk_off + done) / obj->fragment_len;
		const uint32_t off = (f->blk_off + done) % obj->fragment_len;
		const uint32_t len = cfs_min(obj->fragment_len - off, f->blk_len - done);

		obj->wanted[slot] =
			(struct part){ .slot = slot, .off = off, .len = len, .bytes = dst + done };
		done += len;
	}
	return true;
}

/* Before a further pass: failed requests may have brought a newer map. */
static void reconsider(struct reader *r, struct object *obj)
{
	const uint32_t parity = obj->at.group.width - obj->at.group.data;
	struct cfs_location now;

	/* A deleted object is no reason to wait for a target that is down. */
	if (r->reach == REACH_ALL && (uint32_t)__builtin_popcount(obj->missing) > parity)
		obj->fetch->rc = -ESTALE;
	else if (cfs_client_locate(r->g->c, &obj->fetch->ext.oid, &now))
		obj->at = now;
}

static void run_pass(struct reader *r, unsigned n)
{
	for (struct object *obj = r->objects; obj < r->objects + n; obj++)
		if (obj->fetch->rc == -EIO && r->reach != REACH_GOOD)
			reconsider(r, obj);
	while (ask_holders(r, n))
		;
	for (struct object *obj = r->objects; obj < r->objects + n; obj++)
		if (obj->fetch->rc == -EIO)
			obj->fetch->rc = rebuild_lacking(r, obj);
}

void cfs_coded_read(struct cfs_data_ctx *g, uint64_t ino, struct cfs_data_fetch *const *fetches,
		    unsigned n)
{
	struct reader *r = malloc(sizeof(*r) + n * sizeof(r->objects[0]));
	unsigned n_planned = 0;

	for (unsigned i = 0; i < n; i++)
		fetches[i]->rc = r ? -EIO : -ENOMEM;
	if (!r)
		return;
	r->g = g;
	r->ino = ino;
	r->given_up = 0;
	r->n_queued = 0;
	for (unsigned i = 0; i < n; i++)
		n_planned += plan(r, &r->objects[n_planned], fetches[i]);
	for (r->reach = REACH_GOOD; r->reach <= REACH_ALL && !r->given_up; r->reach++)
		run_pass(r, n_planned);
	for (const struct object *obj = r->objects; obj < r->objects + n_planned; obj++) {
		if (obj->fetch->rc == -EIO && r->given_up)
			obj->fetch->rc = r->given_up;
		else if (obj->fetch->rc == -EIO && obj->out_of_reach)
			obj->fetch->rc = -EHOSTUNREACH;
		else if (obj->fetch->rc == -EIO && obj->missing)
			obj->fetch->rc = -ESTALE;
	}
	free(r);
}
