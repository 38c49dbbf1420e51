// SPDX-License-Identifier: MIT
/* locator.c - see locator.h. */
#include "server/s3/read/locator.h"

#include "server/store/codec.h"

#include <errno.h>
#include <stdlib.h>

#define ASKING_MAX (CFS_PEER_CALLS_MAX / 2)
#define WAITING_MAX 65536u
#define PLACES 4096u
#define PLACE_NS (10 * CFS_NSEC_PER_SEC)

struct shard_queue {
	unsigned asking;
	struct cfs_list waiting;
};

struct place {
	struct cfs_tier_object object;
	uint64_t until_ns;
};

struct cfs_locator {
	const struct cfs_recall_params *p;
	unsigned waiting;
	struct shard_queue shards[CFS_SHARDS_MAX];
	struct place places[PLACES];
};

struct cfs_locator *cfs_locator_new(const struct cfs_recall_params *p)
{
	struct cfs_locator *l = calloc(1, sizeof(*l));

	if (!l)
		return NULL;
	l->p = p;
	for (unsigned i = 0; i < CFS_SHARDS_MAX; i++)
		cfs_list_init(&l->shards[i].waiting);
	return l;
}

static struct cfs_clock *own_clock(const struct cfs_locator *l)
{
	return cfs_reactor_clock(l->p->reactor);
}

static struct place *place_of(struct cfs_locator *l, const struct cfs_oid *oid)
{
	return &l->places[cfs_oid_hash(oid) % PLACES];
}

static struct shard_queue *queue_of(const struct cfs_lookup *lookup)
{
	return &lookup->locator->shards[cfs_locate_shard(&lookup->locate)];
}

static void post(struct cfs_clock *to, struct cfs_lookup *lookup, void (*fn)(struct cfs_mail *mail))
{
	lookup->mail.fn = fn;
	cfs_clock_post(to, &lookup->mail);
}

static void ask_main(struct cfs_mail *mail);

static void answered(struct cfs_mail *mail)
{
	struct cfs_lookup *lookup = cfs_container_of(mail, struct cfs_lookup, mail);
	const struct cfs_locate *answer = &lookup->locate;
	struct shard_queue *queue = queue_of(lookup);
	struct cfs_locator *l = lookup->locator;
	const uint64_t until_ns = cfs_clock_boot_ns(own_clock(l)) + PLACE_NS;

	if (cfs_list_empty(&queue->waiting)) {
		queue->asking--;
	} else {
		struct cfs_lookup *next = cfs_list_first(&queue->waiting, struct cfs_lookup, link);

		cfs_list_del(&next->link);
		l->waiting--;
		post(l->p->main_clock, next, ask_main);
	}
	for (unsigned i = 0; !lookup->err && i < answer->count; i++)
		*place_of(l, &answer->objects[i].oid) =
			(struct place){ answer->objects[i], until_ns };
	lookup->done(lookup, lookup->err);
}

static void located(struct cfs_locate *locate, int err)
{
	struct cfs_lookup *lookup = cfs_container_of(locate, struct cfs_lookup, locate);

	lookup->err = err;
	post(own_clock(lookup->locator), lookup, answered);
}

static void ask_main(struct cfs_mail *mail)
{
	struct cfs_lookup *lookup = cfs_container_of(mail, struct cfs_lookup, mail);
	const struct cfs_recall_params *p = lookup->locator->p;

	lookup->locate.done = located;
	p->locate(p->arg, &lookup->locate);
}

/* A finding must reach the leader. */
static bool answer_from_cache(struct cfs_locator *l, struct cfs_locate *locate)
{
	struct place *place = place_of(l, &locate->oid);

	if (locate->ino || !cfs_oid_eq(&place->object.oid, &locate->oid))
		return false;
	if (locate->bad_blob)
		place->until_ns = 0;
	if (locate->hot || cfs_clock_boot_ns(own_clock(l)) >= place->until_ns)
		return false;
	locate->objects[0] = place->object;
	locate->count = 1;
	return true;
}

void cfs_locator_ask(struct cfs_locator *l, struct cfs_lookup *lookup)
{
	struct shard_queue *queue;

	lookup->locator = l;
	queue = queue_of(lookup);
	if (answer_from_cache(l, &lookup->locate)) {
		lookup->done(lookup, 0);
	} else if (queue->asking < ASKING_MAX) {
		queue->asking++;
		post(l->p->main_clock, lookup, ask_main);
	} else if (l->waiting < WAITING_MAX) {
		l->waiting++;
		cfs_list_add_tail(&queue->waiting, &lookup->link);
	} else {
		lookup->done(lookup, -EAGAIN);
	}
}
