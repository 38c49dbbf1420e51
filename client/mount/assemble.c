// SPDX-License-Identifier: MIT
/*
 * assemble.c - see assemble.h. Here alone every part of a client is known: which must be there before which, and who is told what by the
 * session (core/upward.h).
 */
#include "client/mount/assemble.h"

#include "base/cond.h"
#include "client/bpf/accel.h"
#include "client/core/fhtab.h"
#include "client/data/data.h"
#include "client/fuse/breaks.h"
#include "client/fuse/giveback.h"
#include "client/fuse/inode.h"
#include "client/fuse/locallocks.h"
#include "client/fuse/locks.h"
#include "client/fuse/lockstate.h"
#include "client/fuse/notify.h"
#include "client/fuse/offered.h"
#include "client/fuse/orphans.h"
#include "client/fuse/prefetch.h"
#include "client/fuse/suspend.h"
#include "client/fuse/write_order.h"
#include "client/mount/gates.h"
#include "client/mount/observe.h"
#include "client/transport/opstat.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* ---- what the session tells --------------------------------------------------------------------- */
static void deadline(struct cfs_client *c)
{
	cfs_accel_deadline(c);
	cfs_gates_deadline(c);
	cfs_locallocks_live(c);
}

static void leases(struct cfs_client *c, void (*fn)(void *arg, uint64_t ino, unsigned mode, bool open), void *arg)
{
	if (cfs_has_data(c))
		cfs_data_leases(c, fn, arg);
}

static const struct cfs_upward_ops upward = {
	.callback = cfs_breaks_message, .callbacks_pending = cfs_breaks_pending, .changed = cfs_observe_session,
	.deadline = deadline, .forget = cfs_breaks_drop_all, .chores = cfs_give_back, .leases = leases,
	.refused = cfs_breaks_refused, .returning = cfs_breaks_returning, .returned = cfs_breaks_returned,
	.committed = cfs_breaks_committed, .fenced = cfs_lockstate_fenced,
};

/* ---- life --------------------------------------------------------------------------------------- */
int cfs_client_create(const struct cfs_client_opts *o, struct cfs_client **ret_c)
{
	struct cfs_client *c = calloc(1, sizeof(*c));
	int rc;

	if (!c)
		return -ENOMEM;
	c->o = *o;
	c->up = &upward;
	snprintf(c->name, sizeof(c->name), "%s", o->name ? o->name : "client");
	cfs_list_init(&c->fhs);
	cfs_list_init(&c->owed);
	pthread_mutex_init(&c->owed_lock, NULL);
	pthread_mutex_init(&c->fhs_lock, NULL);
	pthread_mutex_init(&c->pins_lock, NULL);
	pthread_mutex_init(&c->nodes_lock, NULL);
	pthread_mutex_init(&c->lock, NULL);
	pthread_mutex_init(&c->breaks_lock, NULL);
	pthread_mutex_init(&c->statfs_lock, NULL);
	pthread_mutex_init(&c->places_lock, NULL);
	pthread_cond_init(&c->places_left, NULL);
	pthread_rwlock_init(&c->map_lock, NULL);
	cfs_cond_init(&c->cond);
	cfs_slots_init(&c->slots);
	c->oid_seq = &c->oid_seq_own;
	if (cfs_threads_init(c)) {
		free(c);
		return -EAGAIN;
	}
	for (unsigned i = 0; i < o->n_servers; i++)
		cfs_client_node(c, o->servers[i]);
	c->n_servers = c->n_nodes;
	CFS_ASSERT(c->n_servers > 0);
	c->lease_ms = 10000;
	c->gate_fd = -1;
	rc = cfs_gate_create(o->bpf, &c->gate, &c->gate_fd);
	if (!rc)
		rc = cfs_dcache_create(o->cache_entries, &c->breaks, &c->dcache);
	if (!rc)
		cfs_dcache_gate(c->dcache, c->gate);
	if (!rc)
		rc = cfs_opstat_create(&c->opstat);
	if (!rc)
		rc = cfs_inodes_create(c, &c->inodes);
	if (!rc)
		rc = cfs_fhtab_create(&c->fhtab);
	if (!rc)
		rc = cfs_write_order_create(&c->write_order);
	if (!rc)
		rc = cfs_notify_create(c, &c->notify);
	if (!rc)
		rc = cfs_orphans_create(c, &c->orphans);
	if (!rc)
		rc = cfs_locallocks_create(c, &c->locallocks);
	if (!rc)
		rc = cfs_jobs_create(c, &c->jobs);
	if (rc) {
		cfs_client_destroy(c);
		return rc;
	}
	*ret_c = c;
	return 0;
}

int cfs_client_start(struct cfs_client *c, char *err, size_t errlen)
{
	int rc = cfs_session_start(c, err, errlen);

	if (rc)
		return rc;
	rc = cfs_locks_create(c, &c->locks);
	if (!rc)
		rc = cfs_suspend_create(c, &c->suspend);
	if (rc)
		snprintf(err, errlen, "cannot start threads: %s", strerror(-rc));
	return rc;
}

void cfs_client_stop(struct cfs_client *c)
{
	__atomic_store_n(&c->stopping, true, __ATOMIC_SEQ_CST);
	cfs_locallocks_stop(c);
	cfs_locks_destroy(c->locks);
	c->locks = NULL;
	cfs_suspend_destroy(c->suspend);
	c->suspend = NULL;
	cfs_session_stop(c);
	cfs_jobs_destroy(c->jobs);
	c->jobs = NULL;
	cfs_notify_destroy(c->notify);
	c->notify = NULL;
}

void cfs_client_destroy(struct cfs_client *c)
{
	if (!c)
		return;
	cfs_client_stop(c);
	cfs_thread_drop(c);
	CFS_ASSERT(cfs_list_empty(&c->threads));
	cfs_locallocks_destroy(c->locallocks);
	cfs_orphans_destroy(c->orphans);
	cfs_write_order_destroy(c->write_order);
	cfs_fhtab_destroy(c->fhtab);
	cfs_inodes_destroy(c->inodes);
	cfs_opstat_destroy(c->opstat);
	cfs_dcache_destroy(c->dcache);
	cfs_prefetch_destroy(c->prefetch);
	cfs_accel_destroy(c);
	cfs_gate_destroy(c->gate, c->gate_fd);
	cfs_client_map_free(c);
	cfs_offered_destroy(c->offered);
	free(c->takeover);
	cfs_slots_destroy(&c->slots);
	pthread_key_delete(c->thread_key);
	pthread_cond_destroy(&c->cond);
	pthread_cond_destroy(&c->places_left);
	pthread_rwlock_destroy(&c->map_lock);
	free(c);
}
