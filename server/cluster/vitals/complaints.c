// SPDX-License-Identifier: MIT
/* complaints.c - see complaints.h. */
#include "server/cluster/vitals/complaints.h"

#include "base/escape.h"
#include "server/cluster/vitals/judge.h"

/* The client's entry, or else the oldest. */
static struct cfs_complainant *find(struct cfs_complaints *all, uint64_t session)
{
	struct cfs_complainant *oldest = all->clients;

	for (struct cfs_complainant *c = all->clients; c < all->clients + CFS_COMPLAINANTS_MAX;
	     c++) {
		if (c->session == session)
			return c;
		if (c->heard_ns < oldest->heard_ns)
			oldest = c;
	}
	return oldest;
}

bool cfs_complaints_take(struct cfs_complaints *all, uint64_t session, const char *name,
			 const struct cfs_client_vitals *vitals, uint64_t now_ns, uint64_t real_ns)
{
	const int64_t skew_ns = (int64_t)(cfs_le64_to_cpu(vitals->real_ns) - real_ns);
	const bool skewed =
		skew_ns > (int64_t)CFS_CLOCK_SKEW_NS || skew_ns < -(int64_t)CFS_CLOCK_SKEW_NS;
	const unsigned n_targets = cfs_min(cfs_le32_to_cpu(vitals->n_targets), CFS_COMPLAINTS_MAX);
	struct cfs_complainant *c = find(all, session);

	if (c->session != session) {
		if (!skewed && !n_targets)
			return false;
		*c = (struct cfs_complainant){ .session = session };
		cfs_escape(name, c->name, sizeof(c->name));
	}
	c->heard_ns = now_ns;
	c->skew_ns = skew_ns;
	c->skewed = skewed ? cfs_min(c->skewed + 1, 2u) : 0;
	if (n_targets) {
		c->n_targets = n_targets;
		c->complained_ns = now_ns;
	}
	for (unsigned i = 0; i < n_targets; i++)
		c->targets[i] = cfs_le32_to_cpu(vitals->targets[i]);
	return skewed;
}
