// SPDX-License-Identifier: MIT
/* pace.c - see pace.h. */
#include "s3/pace.h"

#include "base/base.h"

#define RATE_MIN 2.0
#define RATE_FIRST 100.0 /* at least, so that a stray SlowDown costs an idle client little */
#define RATE_MAX 100000.0 /* above it, the limit ends */
#define RAISE 0.125
#define LOWER 2.0
#define CALM_NS (2 * CFS_NSEC_PER_SEC)
#define OUTAGE_NS (3 * CFS_NSEC_PER_SEC)
#define BURST_NS (20 * CFS_NSEC_PER_MSEC) /* of unused time, which may be made up for */

static void update(struct cfs_s3_pace *p, uint64_t now_ns)
{
	const uint64_t second = now_ns / CFS_NSEC_PER_SEC;

	if (second != p->second) {
		p->earlier_starts = second == p->second + 1 ? p->starts : 0;
		p->starts = 0;
		p->second = second;
	}
	if (now_ns - p->success_ns > OUTAGE_NS || p->rate > RATE_MAX)
		p->rate = 0;
	if (p->rate && now_ns - p->calm_ns >= CALM_NS) {
		p->rate *= 2;
		p->calm_ns = now_ns;
	}
}

uint64_t cfs_s3_pace_next_ns(struct cfs_s3_pace *p, uint64_t now_ns)
{
	update(p, now_ns);
	return p->rate ? p->next_ns : 0;
}

void cfs_s3_pace_started(struct cfs_s3_pace *p, uint64_t now_ns)
{
	update(p, now_ns);
	p->starts++;
	if (p->rate)
		p->next_ns = cfs_max(p->next_ns + BURST_NS, now_ns) - BURST_NS +
			     (uint64_t)((double)CFS_NSEC_PER_SEC / p->rate);
}

void cfs_s3_pace_accepted(struct cfs_s3_pace *p, uint64_t now_ns)
{
	update(p, now_ns);
	p->success_ns = now_ns;
	if (p->rate)
		p->rate += RAISE;
}

/* Requests that began before the limit say nothing about it. */
void cfs_s3_pace_throttled(struct cfs_s3_pace *p, uint64_t started_ns, uint64_t now_ns)
{
	update(p, now_ns);
	p->calm_ns = now_ns;
	if (!p->rate) {
		p->rate = cfs_max((double)cfs_max(p->starts, p->earlier_starts), RATE_FIRST);
		p->limited_ns = p->next_ns = now_ns;
	} else if (started_ns >= p->limited_ns) {
		const double sent = (double)cfs_max(p->starts, p->earlier_starts);

		p->rate = cfs_min(p->rate, cfs_max(2 * sent, RATE_FIRST));
		p->rate = cfs_max(p->rate - cfs_min(p->rate / 8, LOWER), RATE_MIN);
	}
}
