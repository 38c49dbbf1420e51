// SPDX-License-Identifier: MIT
/* guest.c - see guest.h. */
#include "server/target/guest.h"

#include "server/target/service_i.h"

struct cfs_reactor *cfs_guest_reactor(struct cfs_service *s, uint32_t shard,
				      const struct cfs_reactor_seams *seams)
{
	struct cfs_reactor *r = &s->guests[shard];

	return r->opstat || cfs_reactor_init(r, s, seams) ? r : NULL;
}

void cfs_guest_set_peers(struct cfs_reactor *r, struct cfs_peers *peers)
{
	r->peers = peers;
}

bool cfs_guest_has_jobs(const struct cfs_reactor *r)
{
	return !cfs_list_empty(&r->jobs);
}

void cfs_guest_abandon(struct cfs_reactor *r)
{
	struct cfs_list *pos, *next;

	cfs_list_for_each_safe(pos, next, &r->jobs)
		cfs_job_free(cfs_list_entry(pos, struct cfs_job, link));
}

struct cfs_lent_store cfs_service_lend(struct cfs_service *s, unsigned index)
{
	struct cfs_local_target *t = s->targets[index];

	atomic_fetch_add(&t->lent, 1);
	return (struct cfs_lent_store){ t, t->store, t->home->clock };
}

void cfs_lent_return(const struct cfs_lent_store *lent)
{
	atomic_fetch_sub(&lent->target->lent, 1);
}

bool cfs_lent_take_damage(const struct cfs_lent_store *lent, uint32_t shard, struct cfs_oid *ret)
{
	*ret = (struct cfs_oid){
		cfs_cpu_to_le64(CFS_OID_OWNER_META),
		cfs_cpu_to_le64(atomic_exchange(&lent->target->damaged_chunks[shard], 0))
	};
	return ret->seq;
}
