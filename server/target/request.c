// SPDX-License-Identifier: MIT
/* request.c - see request.h. */
#include "server/target/service_i.h"

#include "rpc/codec.h"

#include <errno.h>
#include <string.h>

#define REPAIR_SPARE_PART 32u /* of a target, which backfill leaves to clients */

int cfs_status_errno(uint32_t status)
{
	switch (status) {
	case CFS_E_NOOBJECT:
		return -ENOENT;
	case CFS_E_CORRUPT:
		return -EBADMSG;
	case CFS_E_MAPEPOCH:
		return -ESTALE;
	case CFS_E_GRACE:
		return -EAGAIN;
	default:
		return status < CFS_E_BADSESSION ? -(int)status : -EIO;
	}
}

static uint32_t errno_status(int err)
{
	return err == -ENOENT ? CFS_E_NOOBJECT : err == -EBADMSG ? CFS_E_CORRUPT : (uint32_t)-err;
}

static struct cfs_request *request_of(struct cfs_mail *mail)
{
	return cfs_container_of(mail, struct cfs_request, mail);
}

static void send_to(struct cfs_reactor *to, struct cfs_request *r,
		    void (*fn)(struct cfs_mail *mail))
{
	r->mail.fn = fn;
	if (r->origin == r->executor)
		fn(&r->mail);
	else
		cfs_clock_post(to->clock, &r->mail);
}

/* ---- on the executing reactor ---- */

static void returned(struct cfs_mail *mail);

void cfs_request_finish(struct cfs_request *r, uint32_t status)
{
	r->status = status;
	send_to(r->origin, r, returned);
}

static void store_done(struct cfs_request *r, int err)
{
	const struct cfs_local_target *t = r->target;
	const struct cfs_service_params *p = &t->service->p;

	if (err && t->dev->stat.gone && cfs_reactor_is_main(t->home) &&
	    p->hooks->device_gone(p->arg, t->id))
		cfs_request_finish(r, CFS_REQUEST_UNANSWERED);
	else
		cfs_request_finish(r, errno_status(err));
}

static void change_done(struct cfs_request *r, int err)
{
	cfs_list_del(&r->change_link);
	if (err == -ETIME) {
		cfs_request_finish(r, CFS_E_GRACE);
		return;
	}
	err = cfs_target_wrote(r->target, err);
	if (!cfs_reactor_is_main(r->executor))
		cfs_target_publish(r->target);
	store_done(r, err);
}

/* Whether the map gives this target the slot that @stored belongs to. */
static bool has_slot(const struct cfs_map *map, uint32_t target, const struct cfs_oid *stored)
{
	struct cfs_placement group;

	if (!cfs_map_locate(map, cfs_map_group(map, stored), &group))
		return true; /* No reader finds it, and it is collected with its session's garbage. */
	for (uint32_t slot = 0; slot < group.width; slot++)
		if (group.holders[slot].target == target &&
		    cfs_holder_keeps(&group.holders[slot], stored))
			return true;
	return false;
}

/* Fences writes and deletions that were planned on an older map. False: it has been refused. */
static bool admit_change(struct cfs_request *r)
{
	const struct cfs_map *map = cfs_reactor_map(r->executor);
	const uint64_t epoch = map ? map->epoch : 0;

	if (r->epoch && r->epoch < epoch) {
		cfs_request_finish(r, CFS_E_MAPEPOCH);
		return false;
	}
	if (r->type != CFS_REQUEST_DELETE && map && r->epoch <= epoch &&
	    !has_slot(map, r->target->id, &r->write.oid)) {
		cfs_request_finish(r, ENODEV); /* A client then takes another group. */
		return false;
	}
	if (cfs_target_refuses(r->target)) {
		cfs_request_finish(r, CFS_E_GRACE);
		return false;
	}
	r->admitted_epoch = cfs_max(epoch, r->epoch);
	cfs_list_add_tail(&r->target->changes, &r->change_link);
	return true;
}

/* Whether no change by a map older than the request's can still reach the store. */
static bool is_settled(const struct cfs_request *r)
{
	const struct cfs_map *map = cfs_reactor_map(r->executor);
	struct cfs_list *pos;

	if ((map ? map->epoch : 0) < r->epoch)
		return false;
	cfs_list_for_each(pos, &r->target->changes)
		if (cfs_list_entry(pos, struct cfs_request, change_link)->admitted_epoch < r->epoch)
			return false;
	return true;
}

static void written(struct cfs_store_write *w, int err)
{
	struct cfs_request *r = cfs_container_of(w, struct cfs_request, write);

	if (r->type == CFS_REQUEST_REPAIR && r->batch.count)
		cfs_damage_replaced(r->target, &w->oid, err);
	change_done(r, err);
}

static void start_write(struct cfs_request *r)
{
	r->write.done = written;
	if (r->target->label.failed)
		written(&r->write, r->target->write_error);
	else
		cfs_store_write(r->target->store, &r->write);
}

static void deleted(struct cfs_store_delete *d, int err)
{
	struct cfs_request *r = cfs_container_of(d, struct cfs_request, deletion);
	const bool replaces = r->type == CFS_REQUEST_REPAIR && !err;

	r->target->damage.replacing += replaces;
	cfs_damage_prune(r->target, d->oids, d->n);
	for (uint32_t i = 0; r->batch.committed && i < d->n; i++)
		cfs_damage_recount(r->target, &d->oids[i]);
	if (replaces) {
		r->batch.count = 1;
		start_write(r);
	} else {
		change_done(r, err);
	}
}

static void start_delete(struct cfs_request *r, const struct cfs_oid *oids, uint32_t count)
{
	r->deletion = (struct cfs_store_delete){ .oids = oids, .n = count, .done = deleted };
	cfs_store_delete(r->target->store, &r->deletion);
}

/* batch.count becomes the number of corrupt replicas that it has replaced. */
static void start_repair(struct cfs_request *r)
{
	struct cfs_store_stat stat;

	r->batch.count = 0;
	cfs_store_stat(r->target->store, &stat);
	if (cfs_damage_has(&r->target->damage, &r->write.oid))
		start_delete(r, &r->write.oid, 1);
	else if (stat.free_bytes < stat.total_bytes / REPAIR_SPARE_PART)
		change_done(r, -ENOSPC);
	else
		start_write(r);
}

static void read_done(struct cfs_store_read *rd, int err)
{
	struct cfs_request *r = cfs_container_of(rd, struct cfs_request, read);

	r->target->n_reads -= err != 0;
	if (!err)
		cfs_damage_note_read(&r->target->damage, &rd->oid);
	else
		cfs_damage_note_failure(r->target, &rd->oid);
	store_done(r, err);
}

static void reread_done(struct cfs_store_read *rd, int err)
{
	struct cfs_request *r = cfs_container_of(rd, struct cfs_request, read);

	if (!err) {
		cfs_store_read_release(r->target->store, rd);
		cfs_damage_withdraw(r->target, &rd->oid);
	}
	r->target->n_reads--;
	store_done(r, err);
}

static void start_reread(struct cfs_request *r)
{
	struct cfs_local_target *t = r->target;

	r->read = (struct cfs_store_read){ .len = CFS_OBJECT_MAX, .done = reread_done };
	if (t->dev->stat.gone || !cfs_damage_next_due(t, &r->read.oid)) {
		cfs_request_finish(r, EAGAIN);
	} else if (!cfs_store_has(t->store, &r->read.oid)) {
		cfs_damage_prune(t, &r->read.oid, 1);
		cfs_request_finish(r, CFS_E_NOOBJECT);
	} else {
		t->n_reads++;
		cfs_store_read(t->store, &r->read);
	}
}

static uint32_t inspect(struct cfs_request *r)
{
	const struct cfs_local_target *t = r->target;
	int got;

	if (t->dev->stat.gone)
		return ENODEV;
	if (!is_settled(r))
		return EAGAIN;
	if (r->type == CFS_REQUEST_DIGEST)
		return cfs_digest_execute(r, cfs_reactor_map(r->executor));
	if (r->type == CFS_REQUEST_LIST &&
	    (r->batch.filter != CFS_LIST_ALL || r->batch.only_readable))
		return cfs_list_filtered(r);
	if (r->type == CFS_REQUEST_LIST) {
		got = cfs_store_list(t->store, &r->batch.cursor, r->batch.oids, r->batch.lens,
				     r->batch.count);
		r->batch.count = got > 0 ? (uint32_t)got : 0;
		r->batch.cursor = got > 0 ? r->batch.cursor : 0;
		return got < 0 ? (uint32_t)-got : 0;
	}
	for (uint32_t i = 0; i < r->batch.count; i++)
		r->batch.states[i] =
			!cfs_store_has(t->store, &r->batch.oids[i])   ? CFS_REPLICA_MISSING :
			cfs_damage_has(&t->damage, &r->batch.oids[i]) ? CFS_REPLICA_CORRUPT :
									CFS_REPLICA_GOOD;
	return 0;
}

static uint32_t locate(struct cfs_request *r)
{
	const struct cfs_local_target *t = r->target;

	r->locate.nvme = cfs_dev_nvme_access(t->dev);
	return !t->dev->stat.gone && !cfs_damage_has(&t->damage, &r->locate.oid) &&
			       cfs_store_locate(t->store, &r->locate.oid, &r->locate.place) ?
		       0 :
		       CFS_E_NOOBJECT;
}

static void staged_done(struct cfs_staged_query *query, int err, const uint8_t *data, uint32_t len)
{
	struct cfs_request *r = cfs_container_of(query, struct cfs_request, staged.query);

	r->staged.len = len;
	if (!err)
		memcpy(r->staged.data, data, len);
	cfs_request_finish(r, !err ? 0 : err == -ENOENT ? CFS_E_NOOBJECT : CFS_E_GRACE);
}

static void access_done(struct cfs_access_query *query, uint32_t status)
{
	cfs_request_finish(cfs_container_of(query, struct cfs_request, access), status);
}

static void recall_done(struct cfs_recall_query *query, int err)
{
	cfs_request_finish(cfs_container_of(query, struct cfs_request, recall),
			   err == -EAGAIN ? CFS_E_GRACE : errno_status(err));
}

static void execute(struct cfs_mail *mail)
{
	struct cfs_request *r = request_of(mail);
	const struct cfs_service_params *p = &r->executor->service->p;

	if (r->executor->closed) {
		cfs_request_finish(r, CFS_REQUEST_UNANSWERED);
		return;
	}
	if (r->type < CFS_REQUEST_PULL && r->target->detached) {
		cfs_request_finish(r, ENODEV);
		return;
	}
	switch (r->type) {
	case CFS_REQUEST_WRITE:
		if (admit_change(r))
			start_write(r);
		break;
	case CFS_REQUEST_REPAIR:
		if (admit_change(r))
			start_repair(r);
		break;
	case CFS_REQUEST_DELETE:
		if (admit_change(r))
			start_delete(r, r->batch.oids, r->batch.count);
		break;
	case CFS_REQUEST_READ:
		r->read.done = read_done;
		r->target->n_reads++;
		if (cfs_reactor_is_main(r->executor))
			cfs_reactor_count(r->executor, CFS_COUNT_MAIN_READS, 1);
		cfs_store_read(r->target->store, &r->read);
		break;
	case CFS_REQUEST_REREAD:
		start_reread(r);
		break;
	case CFS_REQUEST_LIST:
	case CFS_REQUEST_PROBE:
	case CFS_REQUEST_DIGEST:
		cfs_request_finish(r, inspect(r));
		break;
	case CFS_REQUEST_LOCATE:
		cfs_request_finish(r, locate(r));
		break;
	case CFS_REQUEST_PULL:
		cfs_pull_execute(r);
		break;
	case CFS_REQUEST_ACCESS:
		r->access.done = access_done;
		p->hooks->check_access(p->arg, &r->access);
		break;
	case CFS_REQUEST_RECALL:
		r->recall.done = recall_done;
		p->hooks->recall(p->arg, &r->recall);
		break;
	case CFS_REQUEST_STAGED:
		r->staged.query.done = staged_done;
		p->hooks->read_staged(p->arg, &r->staged.query);
		break;
	}
}

static void release_done(struct cfs_mail *mail)
{
	request_of(mail)->released(request_of(mail));
}

static void release_buffer(struct cfs_mail *mail)
{
	struct cfs_request *r = request_of(mail);

	cfs_store_read_release(r->target->store, &r->read);
	r->target->n_reads--;
	send_to(r->origin, r, release_done);
}

/* ---- on the submitting reactor ---- */

void cfs_request_release(struct cfs_request *r, void (*released)(struct cfs_request *r))
{
	if (r->reader) {
		cfs_store_read_release(r->reader, &r->read);
		released(r);
		return;
	}
	r->released = released;
	send_to(r->executor, r, release_buffer);
}

/* The store has to find the corruption itself, to log and record it. */
static void read_again(struct cfs_request *r)
{
	r->read = (struct cfs_store_read){
		.oid = r->read.oid, .client = r->read.client, .off = r->read.off, .len = r->read.len
	};
	send_to(r->executor, r, execute);
}

static void returned(struct cfs_mail *mail)
{
	struct cfs_request *r = request_of(mail);

	if (r->type == CFS_REQUEST_READ && !r->status && r->read.unverified && !r->read.unchecked &&
	    cfs_payload_verify(r->read.data, r->read.ret_len, r->read.crcs) >= 0)
		cfs_request_release(r, read_again);
	else
		r->done(r);
}

static struct cfs_reactor *executor_of(struct cfs_reactor *origin, const struct cfs_request *r)
{
	if (r->type == CFS_REQUEST_STAGED || r->type == CFS_REQUEST_ACCESS)
		return origin->service->reactors;
	if (r->type == CFS_REQUEST_RECALL)
		return cfs_service_bulk(origin->service);
	if (r->type == CFS_REQUEST_PULL)
		return cfs_target_worker(r->target);
	return r->target->home;
}

static void submit(struct cfs_reactor *origin, struct cfs_request *r)
{
	bool verify_here;

	r->reader = NULL;
	r->executor = executor_of(origin, r);
	verify_here = r->executor != origin && cfs_reactor_is_main(r->executor);
	if (r->type == CFS_REQUEST_READ)
		r->read.unverified = verify_here && !r->read.narrow;
	if (r->type == CFS_REQUEST_WRITE || r->type == CFS_REQUEST_REPAIR) {
		r->write.verified = false;
		if (verify_here && !cfs_store_write_verify(&r->write)) {
			r->status = CFS_E_CORRUPT;
			r->done(r);
			return;
		}
	}
	send_to(r->executor, r, execute);
}

static void reader_done(struct cfs_store_read *rd, int err)
{
	struct cfs_request *r = cfs_container_of(rd, struct cfs_request, read);

	r->status = 0;
	if (err)
		submit(r->origin, r);
	else
		r->done(r);
}

void cfs_request_submit(struct cfs_reactor *origin, struct cfs_request *r)
{
	r->origin = origin;
	if (r->type != CFS_REQUEST_READ || !origin->journal_reader || origin->closed ||
	    r->target != origin->targets[0] ||
	    cfs_damage_may_have(&r->target->damage, &r->read.oid)) {
		submit(origin, r);
		return;
	}
	r->reader = origin->journal_reader;
	r->read.unverified = false;
	r->read.done = reader_done;
	cfs_store_read(r->reader, &r->read);
}
