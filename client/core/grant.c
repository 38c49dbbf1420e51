// SPDX-License-Identifier: MIT
/*
 * grant.c - see grant.h. Each heartbeat states what the client holds, and the reply adds to it.
 * Only one heartbeat is outstanding, so a lost reply makes the leader count too much, never too
 * little. The ledger's lock is a leaf.
 */
#include "client/core/grant.h"

#include "base/cond.h"
#include "client/core/session/session_i.h"

#define WAIT_SLICE_MS 100u
#define RETRY_MS 20u /* between requests while the leader has nothing to give */
#define RETRY_MAX_MS 500u
#define RETRY_PART 64u /* of the time for which it has had nothing */

/* Lock held. True if the session thread must be woken. */
static bool request(struct cfs_grant *g)
{
	bool first = !g->wanted;

	g->wanted = true;
	return first;
}

static bool take_locked(struct cfs_grant *g, uint64_t bytes)
{
	if (g->unused < bytes)
		return false;
	g->unused -= bytes;
	g->used += bytes;
	return true;
}

bool cfs_grant_take(struct cfs_client *c, uint64_t ino, uint64_t bytes)
{
	struct cfs_mds *m = cfs_mds_of(c, ino);
	struct cfs_grant *g = &m->sess->grant;
	bool taken, wake = false;

	pthread_mutex_lock(&g->lock);
	taken = take_locked(g, bytes);
	if (g->unused < g->share / 2 && g->sent == g->answered)
		wake = request(g);
	pthread_mutex_unlock(&g->lock);
	if (wake)
		cfs_session_kick(m);
	return taken;
}

static int give_up(struct cfs_client *c, uint64_t since_ns)
{
	uint64_t waited_ms = (cfs_boot_ns() - since_ns) / CFS_NSEC_PER_MSEC;

	if (cfs_client_stopping(c))
		return -ESHUTDOWN;
	if (cfs_stall_count(c, waited_ms))
		return -ETIMEDOUT;
	return cfs_call_interrupted(c, waited_ms) ? -EINTR : 0;
}

int cfs_grant_wait(struct cfs_client *c, uint64_t ino, uint64_t bytes, uint64_t *since_ns,
		   cfs_grant_cancel *cancel, void *arg)
{
	struct cfs_mds *m = cfs_mds_of(c, ino);
	struct cfs_grant *g = &m->sess->grant;
	uint64_t before;
	int rc = 0;

	if (!*since_ns)
		*since_ns = cfs_boot_ns();
	pthread_mutex_lock(&g->lock);
	before = g->sent;
	g->need += bytes;
	while (!rc && !take_locked(g, bytes)) {
		if (g->answered > before) {
			rc = g->verdict == CFS_GRANT_FULL  ? -ENOSPC :
			     g->verdict == CFS_GRANT_LATER ? -EBUSY :
							     -EAGAIN;
			break;
		}
		if (g->sent == before && request(g))
			cfs_session_kick(m);
		cfs_cond_wait_ms(&g->cond, &g->lock, WAIT_SLICE_MS);
		if (g->answered <= before) {
			pthread_mutex_unlock(&g->lock);
			rc = cancel && cancel(arg) ? -EAGAIN : give_up(c, *since_ns);
			pthread_mutex_lock(&g->lock);
		}
	}
	g->need -= bytes;
	pthread_mutex_unlock(&g->lock);
	if (rc != -EBUSY)
		return rc;
	/* The leader may defer the grant for minutes. */
	rc = give_up(c, *since_ns);
	return rc ? rc : -EBUSY;
}

void cfs_grant_release(struct cfs_client *c, uint64_t ino, uint64_t bytes)
{
	struct cfs_mds *m = cfs_mds_of(c, ino);
	struct cfs_grant *g = m->sess ? &m->sess->grant : NULL;
	bool wake;

	if (!g) /* the mount is ending */
		return;
	pthread_mutex_lock(&g->lock);
	CFS_ASSERT(g->used >= bytes);
	g->used -= bytes;
	wake = !g->share && request(g); /* space is scarce: others may be waiting */
	pthread_mutex_unlock(&g->lock);
	if (wake)
		cfs_session_kick(m);
}

/* ---- for the session thread ---- */
void cfs_grant_init(struct cfs_grant *g)
{
	pthread_mutex_init(&g->lock, NULL);
	cfs_cond_init(&g->cond);
}

void cfs_grant_destroy(struct cfs_grant *g)
{
	pthread_cond_destroy(&g->cond);
	pthread_mutex_destroy(&g->lock);
}

uint64_t cfs_grant_reset(struct cfs_grant *g)
{
	uint64_t used;

	pthread_mutex_lock(&g->lock);
	g->unused = 0;
	g->wanted = true;
	used = g->used;
	pthread_mutex_unlock(&g->lock);
	return used;
}

uint64_t cfs_grant_due_ns(struct cfs_grant *g)
{
	uint64_t due;

	pthread_mutex_lock(&g->lock);
	due = g->wanted ? g->not_before_ns : UINT64_MAX;
	pthread_mutex_unlock(&g->lock);
	return due;
}

struct cfs_grant_req cfs_grant_request(struct cfs_grant *g)
{
	struct cfs_grant_req req;

	pthread_mutex_lock(&g->lock);
	g->unused = cfs_min(g->unused, cfs_max(g->share, g->need));
	req = (struct cfs_grant_req){ .used = cfs_cpu_to_le64(g->used),
				      .unused = cfs_cpu_to_le64(g->unused),
				      .need = cfs_cpu_to_le64(g->need) };
	g->wanted = false;
	g->sent++;
	pthread_mutex_unlock(&g->lock);
	return req;
}

static void schedule_retry(struct cfs_grant *g)
{
	const uint64_t now_ns = cfs_boot_ns();
	uint64_t pause_ns;

	if (!g->not_before_ns || now_ns > g->not_before_ns + ms_ns(RETRY_MAX_MS))
		g->deferred_ns = now_ns;
	pause_ns = cfs_max((now_ns - g->deferred_ns) / RETRY_PART, ms_ns(RETRY_MS));
	g->not_before_ns = now_ns + cfs_min(pause_ns, ms_ns(RETRY_MAX_MS));
}

void cfs_grant_reply(struct cfs_grant *g, const struct cfs_grant_rep *rep)
{
	pthread_mutex_lock(&g->lock);
	g->unused += cfs_le64_to_cpu(rep->more);
	g->share = cfs_le64_to_cpu(rep->share);
	g->verdict = (enum cfs_grant_verdict)cfs_le32_to_cpu(rep->verdict);
	g->answered = g->sent;
	if (g->verdict == CFS_GRANT_LATER)
		schedule_retry(g);
	else
		g->not_before_ns = 0;
	if (g->unused / 2 > cfs_max(g->share, g->need)) /* return the surplus at once */
		g->wanted = true;
	pthread_cond_broadcast(&g->cond);
	pthread_mutex_unlock(&g->lock);
}
