// SPDX-License-Identifier: MIT
/* target_wait.c - see target_wait.h. */
#include "client/core/client.h"
#include "client/core/placement.h"
#include "client/data/lease/lease.h"
#include "client/data/objects/target_wait.h"

#include <unistd.h>

#define PAUSE_US 250000u
#define ABSENCE_NS (60 * CFS_NSEC_PER_SEC) /* longer than the restart of a switch */

bool cfs_target_is_out_of_reach(struct cfs_client *c, uint32_t target, int rc)
{
	struct cfs_route route;

	switch (-rc) {
	case ECONNABORTED:
	case ECONNREFUSED:
	case ECONNRESET:
	case EHOSTDOWN:
	case EHOSTUNREACH:
	case ENETDOWN:
	case ENETUNREACH:
	case EPIPE:
		return !cfs_client_route(c, target, &route) && route.up;
	default:
		return false;
	}
}

static bool is_recalled(struct cfs_client *c, uint64_t ino)
{
	CFS_DATA_FIND_LOCKED(d, c, ino);

	return d && cfs_lease_is_recalled(d);
}

static bool pause_for_retry(struct cfs_client *c, uint64_t ino, int *rc, uint64_t *since_ns,
			    bool yields)
{
	uint64_t waited_ms;

	if (*rc != -EHOSTUNREACH || cfs_client_stopping(c))
		return false;
	if (!*since_ns)
		*since_ns = cfs_boot_ns();
	waited_ms = (cfs_boot_ns() - *since_ns) / CFS_NSEC_PER_MSEC;
	if (c->o.softerr && waited_ms >= c->o.timeo_ms)
		*rc = -ETIMEDOUT;
	else if (cfs_call_interrupted(c, waited_ms))
		*rc = -EINTR;
	else if (yields && is_recalled(c, ino))
		return false;
	else
		usleep(PAUSE_US);
	return *rc == -EHOSTUNREACH;
}

static uint64_t recent_since_ns(void)
{
	return cfs_max(cfs_boot_ns(), ABSENCE_NS) - ABSENCE_NS;
}

bool cfs_target_await_retry(struct cfs_client *c, uint64_t ino, int *rc, uint64_t *since_ns)
{
	return pause_for_retry(c, ino, rc, since_ns, true);
}

bool cfs_target_await_store(struct cfs_client *c, uint64_t ino, int *rc, uint64_t *since_ns)
{
	return pause_for_retry(c, ino, rc, since_ns, *since_ns < recent_since_ns());
}

bool cfs_target_may_return(struct cfs_client *c, const struct cfs_oid *oid, int rc)
{
	return rc < 0 && !cfs_given_up(rc) &&
	       cfs_client_absence(c, oid, recent_since_ns(), UINT64_MAX) == CFS_ABSENCE_RECENT;
}

int cfs_target_await_holder(struct cfs_client *c, uint64_t ino, const struct cfs_oid *oid,
			    uint64_t tried_ns, uint64_t *since_ns)
{
	int rc = -EHOSTUNREACH;

	for (bool waited = false;; waited = true) {
		const uint64_t recent_ns = recent_since_ns();
		const enum cfs_absence absence = cfs_client_absence(c, oid, recent_ns, tried_ns);

		if (absence == CFS_ABSENCE_NONE || (*since_ns && *since_ns < recent_ns))
			return waited ? 0 : -EIO;
		if (absence == CFS_ABSENCE_ENDED)
			return 0;
		if (__atomic_load_n(&c->ending, __ATOMIC_RELAXED) ||
		    !cfs_target_await_retry(c, ino, &rc, since_ns))
			return cfs_given_up(rc) ? rc : -EIO;
	}
}
