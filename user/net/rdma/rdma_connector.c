// SPDX-License-Identifier: MIT
/* rdma_connector.c - see rdma_connector.h. */
#include "net/rdma/rdma_connector.h"

#include "base/boottime.h"
#include "net/rdma/rdma_memlock.h"
#include "net/rdma/rdma_policy.h"

static void note_failure(const struct cfs_rdma_connector *c, enum cfs_no_rdma reason)
{
	cfs_rdma_note_failure(&c->host, cfs_boot_ns());
	cfs_rdma_note_outcome(&c->host, CFS_RDMA_CONNECTOR, reason);
}

struct cfs_rdma_plan cfs_rdma_connector_plan(struct cfs_rdma_connector *c, uint64_t now_ns)
{
	const uint64_t known_pause_ns = c->not_before_ns;
	struct cfs_rdma_plan plan = { 0 };

	if (now_ns < c->not_before_ns)
		return plan;
	c->stalls_seen = cfs_rdma_stall_count();
	c->not_before_ns = cfs_rdma_paused_until(&c->host);
	if (c->not_before_ns != known_pause_ns)
		plan.fault = cfs_rdma_fault_of(cfs_rdma_last_outcome(&c->host, CFS_RDMA_CONNECTOR));
	if (now_ns < c->not_before_ns)
		return plan;
	plan.ask = cfs_rdma_memlock_suffices();
	if (!plan.ask)
		note_failure(c, CFS_NO_RDMA_MEMORY);
	return plan;
}

struct cfs_rdma_attempt *cfs_rdma_connector_begin(struct cfs_rdma_connector *c,
						  const struct cfs_msg_hdr *hdr, const void *body)
{
	struct cfs_rdma_link *link;
	const enum cfs_no_rdma reason = cfs_rdma_link_take_offer(&c->host, hdr, body, &link);
	struct cfs_rdma_attempt *attempt =
		reason ? NULL : cfs_rdma_attempt_begin(link, CFS_RDMA_CONNECT, &c->host);

	if (!attempt)
		note_failure(c, reason ?: CFS_NO_RDMA_SETUP);
	return attempt;
}

/* Stalls of other hosts are skipped for good, which keeps later calls free of locks. */
static bool host_has_stalled(struct cfs_rdma_connector *c)
{
	const uint64_t count = cfs_rdma_stall_count();

	if (cfs_rdma_stalled_since(&c->host, c->stalls_seen))
		return true;
	c->stalls_seen = count;
	return false;
}

struct cfs_rdma_link *cfs_rdma_connector_finish(struct cfs_rdma_connector *c,
						struct cfs_rdma_attempt *attempt)
{
	if (!host_has_stalled(c))
		return cfs_rdma_attempt_take(attempt);
	cfs_rdma_attempt_cancel(attempt);
	return NULL;
}

/* A transfer in progress shows by itself whether its link works, and is not thrown away. */
bool cfs_rdma_connector_must_leave(struct cfs_rdma_connector *c, const struct cfs_rdma_link *link)
{
	return cfs_rdma_link_lacks_memory(link) ||
	       (!cfs_rdma_link_transferring(link) && host_has_stalled(c));
}

void cfs_rdma_connector_left(const struct cfs_rdma_connector *c, const struct cfs_rdma_link *link,
			     int err)
{
	if (cfs_rdma_stalled_since(&c->host, c->stalls_seen))
		return;
	if (cfs_rdma_link_lacks_memory(link)) {
		note_failure(c, CFS_NO_RDMA_MEMORY);
	} else if (cfs_rdma_link_stalled(link)) {
		cfs_rdma_note_outcome(&c->host, CFS_RDMA_CONNECTOR, CFS_NO_RDMA_STALLED);
		cfs_rdma_note_stall(&c->host, c->stalls_seen, cfs_boot_ns());
	} else if (err) {
		note_failure(c, CFS_NO_RDMA_LOST);
	}
}
