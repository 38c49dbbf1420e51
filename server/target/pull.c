// SPDX-License-Identifier: MIT
/*
 * pull.c - OBJ_PULL: a target fetches a replica that it lacks, or whose copy is corrupt. A fragment
 * comes from its previous holder if possible, and is otherwise computed from others. CFS_E_CORRUPT
 * means that all holders that are up have answered, and too few could read their copies.
 */
#include "server/target/backfill.h"
#include "server/target/fetch.h"
#include "server/target/service_i.h"

#include "base/limit.h"
#include "base/log.h"
#include "rpc/codec.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

CFS_LIMIT(PULLS_MAX, 24u, 1); /* of a reactor; each holds up to one object and one fragment */
#define SCRUB_PAUSE_NS (2 * CFS_NSEC_PER_SEC) /* after each request of a rebuild */

struct pull {
	struct cfs_job job;
	struct cfs_request *asked; /* its write.oid and write.len say what */
	struct cfs_task task;
	struct cfs_fetch copy;
	struct cfs_request store;
	bool throttled; /* a source has answered EBUSY */
	enum cfs_fetch_failure failure; /* the highest among the sources */
	/* rebuilding */
	enum cfs_pool_id pool;
	uint32_t next_slot, pending, have;
	struct source {
		struct pull *pull;
		struct cfs_fetch fetch;
	} sources[CFS_EC_WIDTH_MAX];
};

static void release(struct cfs_job *job)
{
	struct pull *p = cfs_container_of(job, struct pull, job);

	cfs_task_close(&p->task);
	cfs_page_buffer_free(p->copy.data);
	for (unsigned i = 0; i < CFS_EC_WIDTH_MAX; i++)
		cfs_page_buffer_free(p->sources[i].fetch.data);
	job->reactor->n_pulls--;
}

static void finish(struct pull *p, uint32_t status)
{
	struct cfs_request *asked = p->asked;

	cfs_job_free(&p->job);
	cfs_request_finish(asked, status);
}

static void stored(struct cfs_request *r)
{
	struct pull *p = cfs_container_of(r, struct pull, store);

	if (!r->status && r->batch.count) {
		cfs_warn("object %" PRIx64 ".%" PRIx64 " on %s was corrupt and has been repaired",
			 cfs_le64_to_cpu(r->write.oid.owner), cfs_le64_to_cpu(r->write.oid.seq),
			 r->target->path);
		cfs_reactor_count(p->job.reactor, CFS_COUNT_MENDED, 1);
	} else if (!r->status) {
		cfs_reactor_count(p->job.reactor, CFS_COUNT_BACKFILLED, 1);
		cfs_reactor_count(p->job.reactor, CFS_COUNT_BACKFILLED_BYTES, r->write.len);
	}
	finish(p, r->status);
}

static void store(struct pull *p)
{
	const struct cfs_store_write *want = &p->asked->write;

	p->store = (struct cfs_request){ .type = CFS_REQUEST_REPAIR,
					 .target = p->asked->target,
					 .done = stored,
					 .write = { .oid = want->oid,
						    .data = p->copy.data,
						    .len = want->len,
						    .crcs = p->copy.crcs,
						    .n_crcs = cfs_crc_blocks(want->len) } };
	cfs_request_submit(p->job.reactor, &p->store);
}

static void rebuild(struct pull *p)
{
	const struct cfs_store_write *want = &p->asked->write;
	const uint8_t *have[CFS_EC_WIDTH_MAX];
	uint32_t have_index[CFS_EC_WIDTH_MAX], n = 0, slot = 0;

	for (uint32_t i = 0; i < CFS_EC_WIDTH_MAX; i++) {
		if (cfs_oid_stored(&want->oid, i).seq == want->oid.seq)
			slot = i;
		if (!p->sources[i].fetch.data)
			continue;
		have_index[n] = i;
		have[n++] = p->sources[i].fetch.data;
	}
	p->copy.data = cfs_page_buffer_new(cfs_align_up(want->len, CFS_DISK_BLOCK));
	if (!p->copy.data) {
		finish(p, ENOMEM);
		return;
	}
	cfs_ec_rebuild(p->pool, want->len, have_index, have, slot, p->copy.data);
	cfs_payload_crcs(p->copy.data, want->len, p->copy.crcs);
	store(p);
}

static bool is_whole(struct pull *p, struct cfs_fetch *f, int err)
{
	p->throttled |= err == -EBUSY;
	if (!err && f->obj_len == p->asked->write.len)
		return true;
	if (err && f->failure > p->failure)
		p->failure = f->failure;
	cfs_page_buffer_free(f->data);
	f->data = NULL;
	return false;
}

static void give_up(struct pull *p)
{
	if (p->throttled)
		finish(p, EBUSY);
	else
		finish(p, p->failure == CFS_FETCH_UNREADABLE ? CFS_E_CORRUPT : CFS_E_NOOBJECT);
}

static void gather(struct pull *p);

static void source_done(struct cfs_fetch *f, int err)
{
	struct pull *p = cfs_container_of(f, struct source, fetch)->pull;

	p->have += is_whole(p, f, err);
	p->pending--;
	cfs_task_run(&p->task, 0, 0);
}

/* Keeps as many fetches going as fragments are still needed. The holders take turns by object. */
static void gather(struct pull *p)
{
	const struct cfs_store_write *want = &p->asked->write;
	const struct cfs_code code = cfs_pool_code(p->pool);
	const uint32_t width = code.data + code.parity;
	const uint64_t first = cfs_oid_hash(&want->oid) % width;

	while (p->have + p->pending < code.data && p->next_slot < width) {
		const uint32_t slot = (uint32_t)((first + p->next_slot++) % width);
		struct source *source = &p->sources[slot];

		source->pull = p;
		source->fetch = (struct cfs_fetch){ .oid = cfs_oid_stored(&want->oid, slot),
						    .len = want->len,
						    .backfill = true,
						    .done = source_done };
		if (source->fetch.oid.seq == want->oid.seq)
			continue;
		p->pending++;
		cfs_fetch(p->job.reactor, &source->fetch);
	}
	if (p->pending)
		return;
	cfs_task_close(&p->task);
	if (p->have == code.data)
		rebuild(p);
	else
		give_up(p);
}

static void copy_done(struct cfs_fetch *f, int err)
{
	struct pull *p = cfs_container_of(f, struct pull, copy);

	if (is_whole(p, f, err))
		store(p);
	else if (p->pool == CFS_POOL_REPLICATED)
		give_up(p);
	else
		gather(p);
}

static void step(struct cfs_task *task)
{
	struct pull *p = cfs_container_of(task, struct pull, task);
	const struct cfs_store_write *want = &p->asked->write;

	if (p->next_slot) {
		gather(p);
		return;
	}
	p->copy = (struct cfs_fetch){ .oid = want->oid,
				      .len = want->len,
				      .except = p->asked->target,
				      .backfill = true,
				      .done = copy_done };
	cfs_fetch(p->job.reactor, &p->copy);
}

uint64_t cfs_backfill_prepare(struct cfs_reactor *r, struct cfs_local_target *t,
			      const struct cfs_oid *oid, struct cfs_task *task,
			      void (*fn)(struct cfs_task *task))
{
	const uint64_t now_ns = cfs_clock_boot_ns(r->clock);
	const struct cfs_map *map = cfs_reactor_map(r);
	struct cfs_tasks *tasks = r->service->p.tasks;
	struct cfs_placement group;

	if (map && cfs_map_locate(map, cfs_map_group(map, oid), &group) &&
	    !cfs_group_only_moves(&group))
		atomic_store(&t->budget.rebuild_until_ns, now_ns + SCRUB_PAUSE_NS);
	cfs_task_init(task, tasks, r->clock, fn);
	task->drive = &t->budget;
	return cfs_drive_backlog_ns(tasks, &t->budget, now_ns);
}

void cfs_pull_execute(struct cfs_request *request)
{
	struct cfs_reactor *r = request->executor;
	const struct cfs_map *map = cfs_reactor_map(r);
	struct cfs_placement group;
	struct pull *p;

	if (!map || map->epoch < request->epoch) {
		cfs_request_finish(request, EAGAIN);
		return;
	}
	if (!cfs_map_locate(map, cfs_map_group(map, &request->write.oid), &group)) {
		cfs_request_finish(request, EINVAL);
		return;
	}
	if (r->n_pulls == PULLS_MAX) {
		cfs_request_finish(request, EBUSY);
		return;
	}
	p = cfs_job_new(r, sizeof(*p), release);
	if (!p) {
		cfs_request_finish(request, ENOMEM);
		return;
	}
	r->n_pulls++;
	p->asked = request;
	p->pool = group.pool;
	if (cfs_backfill_prepare(r, request->target, &request->write.oid, &p->task, step) <=
	    CFS_PULL_WAIT_MAX_NS)
		cfs_task_run(&p->task, 0, request->write.len);
	else
		finish(p, EBUSY);
}
