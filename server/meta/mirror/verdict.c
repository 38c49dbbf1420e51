// SPDX-License-Identifier: MIT
/* verdict.c - see verdict.h. */
#include "server/meta/mirror/verdict.h"

#include "base/base.h"
#include "mirror_config/summary.h"

#define SILENT_NS (60 * CFS_NSEC_PER_SEC) /* agents report contact every 5 s */
#define FROZEN_NS (60 * CFS_NSEC_PER_SEC)
#define STALLED_SECONDS 300u

const char *cfs_mirror_fault(const struct cfs_mirror_view *end)
{
	const struct cfs_mirror *m = &end->mirror;
	const bool paused = m->orders & CFS_ORDER_PAUSE, awaits_peer = m->side && !m->peer;

	if (m->orders & CFS_ORDER_RESTORED)
		return cfs_mirror_restored_text(end->local);
	if (m->orders & CFS_ORDER_ADOPT)
		return CFS_MIRROR_UNFINISHED_TEXT;
	if (!paused && *end->error)
		return end->error;
	if (m->role == CFS_MIRROR_FROZEN && end->frozen_ns > FROZEN_NS)
		return "it has been frozen, and so read-only, for over a minute: see claudefs mirror status";
	if (paused || awaits_peer)
		return NULL;
	if (end->local && (!m->agent || end->silent_ns > SILENT_NS))
		return "its move was interrupted: repeat claudefs volume move";
	if (!m->agent)
		return "no agent serves it: check claudefs-mirror at both sites";
	if (end->silent_ns > SILENT_NS)
		return "its agent has not reported contact for a minute: check claudefs-mirror at both sites";
	if (end->is_unconfirmed && !end->local)
		return "it has not compared itself with its peer since the server started";
	return NULL;
}

/* A round that is overdue or stuck need not wait for several long intervals to be noticed. */
bool cfs_mirror_is_late(const struct cfs_mirror_view *end)
{
	const struct cfs_mirror *m = &end->mirror;
	const uint64_t lag = end->lag_ns / CFS_NSEC_PER_SEC;
	const bool due =
		lag > m->seconds + STALLED_SECONDS || m->work != CFS_MIRROR_IDLE || m->next.serial;

	if (lag > cfs_mirror_lag_limit_seconds(m))
		return true;
	return due && !(m->orders & CFS_ORDER_PAUSE) &&
	       end->stalled_ns / CFS_NSEC_PER_SEC > STALLED_SECONDS;
}
