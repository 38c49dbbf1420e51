// SPDX-License-Identifier: MIT
/* checkpoint_clean.c - tracks the checkpoint to keep, and deletes this shard's other objects. */
#include "server/raft/checkpoint_i.h"

#include "base/limit.h"

CFS_LIMIT(BATCH, CKPT_CLEAN_BATCH, 4);
#define PAUSE_NS (20 * CFS_NSEC_PER_MSEC)
#define RETRY_NS (5 * CFS_NSEC_PER_SEC)

static void step(struct cfs_timer *t);

static bool index_missing(const struct ckpt_copy *copy)
{
	return ckpt_has_index(&copy->m) && !copy->index;
}

static bool unwanted(const struct cfs_ckpt *ck, const struct cfs_oid *oid)
{
	const uint64_t seq = cfs_le64_to_cpu(oid->seq);

	return cfs_le64_to_cpu(oid->owner) == CFS_OID_OWNER_META &&
	       seq >> CFS_OID_PG_SHIFT == ck->p.shard && !cfs_ckpt_names(&ck->keep, seq) &&
	       !cfs_ckpt_names(&ck->made, seq);
}

static void step_later(struct cfs_ckpt *ck, uint64_t ns)
{
	ck->clean.running = true;
	ck->clean.timer.fn = step;
	cfs_timer_set(ck->p.clock, &ck->clean.timer, cfs_clock_boot_ns(ck->p.clock) + ns);
}

static void kick(struct cfs_ckpt *ck)
{
	if (!ck->clean.running && !ck->cancel)
		step_later(ck, PAUSE_NS);
}

static void scan_all(struct ckpt_cleaner *c)
{
	c->scanned = c->scanning = true;
	c->cursor = 0;
}

static void deleted(struct cfs_store_delete *d, int err)
{
	struct cfs_ckpt *ck = d->user;

	ck->clean.deleting = false;
	if (ck->cancel)
		return;
	if (err) {
		cfs_warn("cannot delete old checkpoint objects of shard %" PRIu32
			 ": %s; trying again in 5 s",
			 ck->p.shard, strerror(-err));
		scan_all(&ck->clean);
	}
	step_later(ck, err ? RETRY_NS : PAUSE_NS);
}

/* Puts the next candidates into c->oids; 0 if none are left. */
static int candidates(struct cfs_ckpt *ck)
{
	struct ckpt_cleaner *c = &ck->clean;
	int n = 0;

	while (c->next < cfs_ckpt_objects(&c->old.m) && n < (int)BATCH)
		c->oids[n++] = ckpt_oid(cfs_ckpt_seq(&c->old, c->next++));
	if (c->next >= cfs_ckpt_objects(&c->old.m))
		cfs_ckpt_forget(&c->old);
	if (n || !c->scanning)
		return n;
	n = cfs_store_list(ck->p.store, &c->cursor, c->oids, c->lens, BATCH);
	c->scanning = n > 0;
	return n;
}

struct batch {
	struct cfs_ckpt *ck;
	int found;
	unsigned doomed;
};

/* On the store's thread. */
static void select_batch(void *arg)
{
	struct batch *b = arg;
	struct cfs_ckpt *ck = b->ck;
	struct ckpt_cleaner *c = &ck->clean;

	b->found = index_missing(&ck->keep) ? 0 : candidates(ck);
	for (int i = 0; i < b->found; i++)
		if (unwanted(ck, &c->oids[i]) && cfs_store_has(ck->p.store, &c->oids[i]))
			c->oids[b->doomed++] = c->oids[i];
}

static void step(struct cfs_timer *t)
{
	struct cfs_ckpt *ck = cfs_container_of(t, struct cfs_ckpt, clean.timer);
	struct ckpt_cleaner *c = &ck->clean;
	struct batch batch = { .ck = ck };

	cfs_remote_run(&ck->p.remote, select_batch, &batch);
	if (batch.doomed) {
		c->del = (struct cfs_store_delete){
			.oids = c->oids, .n = batch.doomed, .done = deleted, .user = ck
		};
		c->deleting = true;
		cfs_remote_delete(&ck->p.remote, ck->p.store, &c->del);
	} else if (batch.found > 0) {
		step_later(ck, PAUSE_NS);
	} else {
		c->running = false;
	}
}

void cfs_ckpt_drop(struct cfs_ckpt *ck, struct ckpt_copy *copy)
{
	struct ckpt_cleaner *c = &ck->clean;

	if (!copy->m.total)
		return;
	if (c->old.m.total || index_missing(copy)) {
		scan_all(c);
	} else {
		c->old = *copy;
		c->next = 0;
		copy->index = NULL;
	}
	cfs_ckpt_forget(copy);
	kick(ck);
}

static void load_keep(struct cfs_ckpt *ck);

/* Without its index nothing is shared or deleted until the next checkpoint replaces it. */
static void keep_loaded(struct cfs_ckpt *ck, int err)
{
	struct ckpt_copy *loaded = &ck->keep_reader.copy;
	const bool current = loaded->m.first_seq == ck->keep.m.first_seq;

	ck->loading_keep = false;
	if (!err && current && !ck->keep.index) {
		ck->keep.index = loaded->index;
		loaded->index = NULL;
	}
	cfs_ckpt_forget(loaded);
	if (!current)
		load_keep(ck);
	kick(ck);
	if (ck->store_waits)
		cfs_ckpt_store(ck);
}

static void load_keep(struct cfs_ckpt *ck)
{
	if (ck->cancel || ck->loading_keep || !index_missing(&ck->keep))
		return;
	ck->loading_keep = true;
	ck->keep_reader =
		(struct ckpt_reader){ .ck = ck, .copy.m = ck->keep.m, .loaded = keep_loaded };
	cfs_ckpt_load_index(&ck->keep_reader);
}

void cfs_ckpt_keep(struct cfs_ckpt *ck, const struct cfs_ckpt_manifest *keep)
{
	struct ckpt_copy old = ck->keep;

	if (!keep || memcmp(keep, &old.m, sizeof(*keep)) != 0) {
		memset(&ck->keep, 0, sizeof(ck->keep));
		if (keep && !ck->done && !memcmp(keep, &ck->made.m, sizeof(*keep))) {
			ck->keep = ck->made;
			memset(&ck->made, 0, sizeof(ck->made));
		} else if (keep) {
			ck->keep.m = *keep;
			load_keep(ck);
		}
		cfs_ckpt_drop(ck, &old);
	}
	if (!ck->clean.scanned)
		scan_all(&ck->clean);
	kick(ck);
}
