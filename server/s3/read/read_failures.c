// SPDX-License-Identifier: MIT
/* read_failures.c - see read_failures.h. */
#include "server/s3/read/read_failures.h"

#include "base/base.h"
#include "base/log.h"

#include <inttypes.h>
#include <stdio.h>

#define PATIENCE_NS (30 * CFS_NSEC_PER_SEC)
#define RECENT_NS (10 * CFS_NSEC_PER_SEC)
#define SLOW_NS (10 * CFS_NSEC_PER_SEC) /* of a request, with its retries */
#define REFUSAL_NS (10 * CFS_NSEC_PER_SEC)
#define NOTABLE_NS (5 * CFS_NSEC_PER_SEC) /* clients give up sooner on quick refusals */
#define REPORT_NS (60 * CFS_NSEC_PER_SEC)

/* The blob's entry, or else the one to replace. */
static unsigned index_of(const struct cfs_read_failures *f, uint64_t blob)
{
	unsigned oldest = 0;

	for (unsigned i = 0; i < CFS_FAILING_BLOBS_MAX; i++) {
		if (f->blobs[i].id == blob)
			return i;
		if (f->blobs[i].period.last_ns < f->blobs[oldest].period.last_ns)
			oldest = i;
	}
	return oldest;
}

static bool ended_within(const struct cfs_failure_period *period, uint64_t ns, uint64_t now_ns)
{
	return period->last_ns && now_ns < period->last_ns + ns;
}

static void extend(struct cfs_failure_period *period, uint64_t start_ns, uint64_t now_ns)
{
	if (!ended_within(period, PATIENCE_NS, start_ns))
		period->first_ns = start_ns;
	period->last_ns = now_ns;
}

static bool is_final(const struct cfs_failure_period *period)
{
	return period->last_ns - period->first_ns >= PATIENCE_NS;
}

void cfs_read_failures_clear(struct cfs_read_failures *f, uint64_t blob)
{
	struct cfs_failing_blob *entry = &f->blobs[index_of(f, blob)];

	f->all.last_ns = 0;
	if (entry->id != blob)
		return;
	pthread_mutex_lock(&f->lock);
	*entry = (struct cfs_failing_blob){ 0 };
	pthread_mutex_unlock(&f->lock);
}

bool cfs_read_failures_add(struct cfs_read_failures *f, uint64_t blob, const char *why,
			   uint64_t start_ns, uint64_t now_ns)
{
	struct cfs_failing_blob *entry = &f->blobs[index_of(f, blob)];

	if (!ended_within(&f->all, PATIENCE_NS, start_ns))
		cfs_warn("S3: cannot read blob %016" PRIx64 ": %s", blob, why);
	extend(&f->all, start_ns, now_ns);

	pthread_mutex_lock(&f->lock);
	if (entry->id != blob)
		*entry = (struct cfs_failing_blob){ .id = blob };
	extend(&entry->period, start_ns, now_ns);
	entry->period.first_ns = cfs_min(entry->period.first_ns, f->all.first_ns);
	snprintf(entry->why, sizeof(entry->why), "%s", why);
	if (is_final(&entry->period) && now_ns - start_ns >= SLOW_NS)
		entry->refused_until_ns = now_ns + REFUSAL_NS;
	pthread_mutex_unlock(&f->lock);
	return is_final(&entry->period);
}

bool cfs_read_failures_ongoing(const struct cfs_read_failures *f, uint64_t blob, uint64_t at_ns)
{
	const struct cfs_failing_blob *entry = &f->blobs[index_of(f, blob)];

	return entry->id == blob && ended_within(&entry->period, PATIENCE_NS, at_ns);
}

bool cfs_read_failures_refuse(const struct cfs_read_failures *f, uint64_t blob, uint64_t now_ns)
{
	const struct cfs_failing_blob *entry = &f->blobs[index_of(f, blob)];

	return entry->id == blob && now_ns < entry->refused_until_ns;
}

bool cfs_read_failures_recent(const struct cfs_read_failures *f, uint64_t now_ns)
{
	return ended_within(&f->all, RECENT_NS, now_ns);
}

bool cfs_read_failures_cause(struct cfs_read_failures *f, uint64_t now_ns,
			     char ret_why[CFS_BUCKET_WHY_MAX])
{
	bool found = false;

	pthread_mutex_lock(&f->lock);
	for (unsigned i = 0; !found && i < CFS_FAILING_BLOBS_MAX; i++) {
		const struct cfs_failing_blob *entry = &f->blobs[i];

		found = ended_within(&entry->period, REPORT_NS, now_ns) &&
			entry->period.last_ns - entry->period.first_ns >= NOTABLE_NS;
		if (found)
			snprintf(ret_why, CFS_BUCKET_WHY_MAX, "%s", entry->why);
	}
	pthread_mutex_unlock(&f->lock);
	return found;
}
