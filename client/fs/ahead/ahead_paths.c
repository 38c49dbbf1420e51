// SPDX-License-Identifier: MIT
/* ahead_paths.c - batched lookups for a list of paths. See ahead.h. */
#include "client/core/batch.h"
#include "client/fs/ahead/ahead.h"
#include "client/fs/intents.h"
#include "client/fs/junction.h"
#include "client/fs/snapdir.h"
#include "client/fs/op.h"

#define ROUNDS_MAX 16u

struct cursor {
	uint64_t dir;
	const char *next; /* NULL: this path needs no more lookups */
	size_t len; /* of the component at next */
	bool asked; /* for that component */
};

struct round {
	struct cfs_rpc_batch batch;
	struct cfs_client *c;
	uint64_t mark;
	struct cfs_lookup_req reqs[CFS_BATCH_MAX];
};

/* Follows the cache. True: the component at the cursor needs a lookup. */
static bool advance(struct cfs_client *c, struct cursor *at)
{
	for (; at->next; at->next += at->len, at->asked = false) {
		enum cfs_dcache_hit hit;
		struct cfs_attr attr;
		uint64_t ino;

		at->next += strspn(at->next, "/");
		at->len = strcspn(at->next, "/");
		if (at->len == 1 && *at->next == '.')
			continue;
		if (cfs_name_check(at->next, at->len, false))
			break;
		hit = cfs_dcache_name(c->dcache, at->dir, at->next, at->len, 0, &ino);
		if (hit == CFS_DC_ABSENT)
			break;
		if (hit == CFS_DC_MISS || !cfs_dcache_attr(c->dcache, ino, &attr)) {
			if (at->asked) /* the reply could not be cached */
				break;
			at->asked = true;
			return true;
		}
		if (!S_ISDIR(cfs_le32_to_cpu(attr.mode)))
			break;
		at->dir = ino;
	}
	at->next = NULL;
	return false;
}

static void add_once(struct round *r, const struct cursor *at)
{
	const struct cfs_lookup_req req = { .dir = cfs_cpu_to_le64(at->dir),
					    .flags = cfs_cpu_to_le32(
						    cfs_snapdir_lookup_flags(at->next, at->len)),
					    .name_len = cfs_cpu_to_le32((uint32_t)at->len) };

	for (unsigned i = 0; i < r->batch.n; i++)
		if (r->reqs[i].dir == req.dir && r->reqs[i].name_len == req.name_len &&
		    !memcmp(r->batch.requests[i].name, at->next, at->len))
			return;
	r->reqs[r->batch.n] = req;
	r->batch.requests[r->batch.n] = (struct cfs_batch_request){ .fixed = &r->reqs[r->batch.n],
								    .name = at->next,
								    .name_len = (uint32_t)at->len };
	r->batch.n++;
}

static void looked_up(struct cfs_rpc_batch *batch, unsigned index, int status, const void *reply,
		      uint32_t reply_len)
{
	const struct round *r = cfs_container_of(batch, struct round, batch);
	const struct cfs_batch_request *req = &batch->requests[index];
	struct cfs_entry_rep rep;
	uint64_t ino;

	if ((status && status != ENOENT) || reply_len < sizeof(rep) ||
	    !cfs_client_caching(r->c, cfs_le64_to_cpu(r->reqs[index].dir)))
		return;
	memcpy(&rep, reply, sizeof(rep));
	ino = status ? 0 : cfs_entry_target(&rep.attr);
	if (cfs_le32_to_cpu(rep.valid) & CFS_V_ENTRY &&
	    (ino || !cfs_is_snapdir_name(req->name, req->name_len)))
		cfs_dcache_put_name(r->c->dcache, cfs_le64_to_cpu(r->reqs[index].dir), req->name,
				    req->name_len, ino, batch->break_gen, 0);
	if (ino && (cfs_le32_to_cpu(rep.valid) & CFS_V_ATTR) &&
	    !cfs_intents_changed_since(r->c, r->mark, ino))
		cfs_dcache_put_attr(r->c->dcache, &rep.attr, batch->break_gen);
}

void cfs_ahead_paths(struct cfs_client *c, uint64_t root, uint64_t dir, const char *const *paths,
		     unsigned n)
{
	struct cursor cursors[CFS_BATCH_MAX];

	CFS_ASSERT(n <= CFS_BATCH_MAX);
	for (unsigned i = 0; i < n; i++)
		cursors[i] = (struct cursor){ .dir = paths[i] && *paths[i] == '/' ? root : dir,
					      .next = paths[i] };
	for (unsigned rounds = 0; rounds < ROUNDS_MAX; rounds++) {
		struct round r = { .batch = { .opcode = CFS_OP_LOOKUP,
					      .fixed_len = sizeof(struct cfs_lookup_req),
					      .done = looked_up },
				   .c = c,
				   .mark = cfs_intents_mark(c) };

		for (unsigned i = 0; i < n; i++)
			if (advance(c, &cursors[i]) && cfs_client_caching(c, cursors[i].dir))
				add_once(&r, &cursors[i]);
		if (!r.batch.n || !cfs_batch_run(c, &r.batch))
			return;
	}
}
