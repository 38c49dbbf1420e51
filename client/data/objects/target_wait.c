// SPDX-License-Identifier: MIT
/* target_wait.c - see target_wait.h. */
#include "client/core/client.h"
#include "client/core/placement.h"
#include "client/data/lease/lease.h"
#include "client/data/objects/target_wait.h"

#include <unistd.h>

#define PAUSE_US 250000u
/* A bucket may return too, and this mount may replace the bytes. Neither changes the map. */
#define REREAD_NS (30 * CFS_NSEC_PER_SEC)
/* Without a writable group only the leader's log can take a write, and each attempt is logged. */
#define REWRITE_NS (10 * CFS_NSEC_PER_SEC)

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
	case -ENODEV: /* the server's answer */
		return !cfs_client_route(c, target, &route) && route.up;
	default:
		return false;
	}
}

bool cfs_target_holds_up_recall(struct cfs_client *c, uint64_t ino)
{
	CFS_DATA_FIND_LOCKED(d, c, ino);

	return d && cfs_lease_is_recalled(d);
}

bool cfs_target_may_return(struct cfs_client *c, const struct cfs_oid *oid)
{
	return cfs_client_absence(c, oid, UINT64_MAX) == CFS_ABSENCE_ONGOING;
}

int cfs_target_check_writable(struct cfs_client *c)
{
	if (!cfs_client_writes_wait(c))
		return 0;
	cfs_stall_note(c, CFS_STALL_WRITE);
	return -EHOSTUNREACH;
}

/* False if the call does not wait, or not any more. */
static bool keeps_waiting(struct cfs_client *c, enum cfs_stall_kind kind, int *rc,
			  uint64_t *since_ns)
{
	uint64_t waited_ms;

	if (*rc != -EHOSTUNREACH || cfs_client_stopping(c))
		return false;
	if (!*since_ns)
		*since_ns = cfs_boot_ns();
	waited_ms = (cfs_boot_ns() - *since_ns) / CFS_NSEC_PER_MSEC;
	cfs_stall_note(c, kind);
	if (cfs_stall_count(c, waited_ms))
		*rc = -ETIMEDOUT;
	else if (cfs_call_interrupted(c, waited_ms))
		*rc = -EINTR;
	return *rc == -EHOSTUNREACH;
}

bool cfs_target_await_store(struct cfs_client *c, int *rc, uint64_t *since_ns)
{
	const uint64_t retry_ns = cfs_boot_ns() + REWRITE_NS;

	do {
		if (!keeps_waiting(c, CFS_STALL_WRITE, rc, since_ns))
			return false;
		usleep(PAUSE_US);
	} while (cfs_client_writes_wait(c) && cfs_boot_ns() < retry_ns);
	return true;
}

bool cfs_target_await_read(struct cfs_client *c, uint64_t ino, int *rc, uint64_t *since_ns)
{
	if (!keeps_waiting(c, CFS_STALL_READ, rc, since_ns) || cfs_target_holds_up_recall(c, ino))
		return false;
	usleep(PAUSE_US);
	return true;
}

int cfs_target_await_holder(struct cfs_client *c, uint64_t ino, const struct cfs_oid *oid,
			    uint64_t tried_ns, uint64_t *since_ns)
{
	int rc = -EHOSTUNREACH;

	for (bool waited = false;; waited = true) {
		const enum cfs_absence absence = cfs_client_absence(c, oid, tried_ns);

		if (absence == CFS_ABSENCE_NONE)
			return waited ? 0 : -EIO;
		if (absence == CFS_ABSENCE_ENDED ||
		    (waited && cfs_boot_ns() > tried_ns + REREAD_NS))
			return 0;
		if (__atomic_load_n(&c->ending, __ATOMIC_RELAXED) || cfs_client_stopping(c))
			return -EIO;
		if (!cfs_target_await_read(c, ino, &rc, since_ns))
			return rc;
	}
}
