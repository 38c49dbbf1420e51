// SPDX-License-Identifier: MIT
/* step.c - see step.h. */
#include "tools/mirror-agent/step.h"

#include "base/log.h"
#include "tools/mirror-agent/receive.h"
#include "tools/mirror-agent/send.h"
#include "tools/mirror-agent/settings.h"
#include "tools/mirror-agent/wait.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <time.h>

/* A planned promotion freezes the primary after a round this short, or after so many rounds. */
enum { SHORT_ROUND_MS = 2000, CATCH_UPS_MAX = 4 };

int cfs_step_carry(struct cfs_end *end, struct cfs_agent_step step)
{
	const bool resume = step.serial;

	if (!resume)
		end->round_bytes = 0;
	end->suspended = false;
	return step.kind == CFS_STEP_SEND ? cfs_round_send(end, resume) :
					    cfs_round_receive(end, resume);
}

void cfs_step_count_catch_up(struct cfs_end *end, uint64_t took_ms)
{
	if (end->peer.mirror.orders & CFS_ORDER_PROMOTE)
		end->caught_up = ++end->catch_ups >= CATCH_UPS_MAX || took_ms <= SHORT_ROUND_MS;
}

static int run_round(struct cfs_end *end, struct cfs_agent_step step)
{
	const uint64_t start_ms = cfs_agent_now_ms();
	const bool resume = step.serial;
	int rc;

	cfs_end_set_in_round(end, true);
	cfs_settings_lift(end, NULL);
	rc = cfs_step_carry(end, step);
	if (!rc && cfs_settings_travel(end))
		rc = cfs_settings_exchange(end, NULL, true);
	cfs_end_set_in_round(end, false);
	if (rc)
		return rc;
	if (!resume) {
		end->wants_round = false;
		end->round_ms = start_ms;
	}
	if (!resume && !end->suspended && !end->caught_up)
		cfs_step_count_catch_up(end, cfs_agent_now_ms() - start_ms);
	/* The point of a resumed round may be older than a sync request. */
	return cfs_end_report(end, "", resume ? 0 : end->own.mirror.syncs_asked);
}

static int revert(struct cfs_end *end)
{
	struct cfs_mirror_result result = { 0 };

	do {
		if (cfs_end_control(end, CFS_MIRROR_REVERT,
				    (struct cfs_site_request){ .args.mirror.undo.progress =
								       result.progress },
				    &result))
			return -ECANCELED;
	} while (result.progress != CFS_UNDO_DONE);
	return 0;
}

static int change_role(struct cfs_end *end, enum cfs_mirror_verb verb,
		       struct cfs_site_request request)
{
	const int rc = cfs_end_control(end, verb, request, NULL);

	if (!rc && !(end->own.mirror.orders & CFS_ORDER_MEMBER))
		cfs_info("mirror %016" PRIx64 ": side %" PRIu64 " is now the %s", end->site.id,
			 end->own.mirror.side,
			 verb == CFS_MIRROR_TAKE_OVER ? "primary" : "replica");
	return rc;
}

/* A resync keeps what it gives up in a snapshot, and must not wait for a lost client. */
static int freeze(struct cfs_end *end, bool planned)
{
	const struct cfs_site_request request = {
		.args.mirror.freeze.move = planned || end->config.local ? CFS_MIRROR_LOSSLESS : 0
	};

	return cfs_end_control(end, CFS_MIRROR_FREEZE, request, NULL);
}

struct cfs_resync_name cfs_step_resync_name(void)
{
	struct cfs_resync_name name;
	char seconds[32];
	struct timespec now;
	struct tm utc;

	clock_gettime(CLOCK_REALTIME, &now);
	strftime(seconds, sizeof(seconds), "%Y%m%dT%H%M%S", gmtime_r(&now.tv_sec, &utc));
	snprintf(name.text, sizeof(name.text), CFS_MIRROR_RESYNC_PREFIX "%s.%03lluZ", seconds,
		 now.tv_nsec / CFS_NSEC_PER_MSEC);
	return name;
}

static int yield(struct cfs_end *end, struct cfs_site_request request)
{
	const struct cfs_resync_name name = cfs_step_resync_name();

	request.name = name.text;
	request.name_len = strlen(name.text);
	return change_role(end, CFS_MIRROR_YIELD, request);
}

int cfs_step_take(struct cfs_end *end, struct cfs_agent_step step)
{
	const struct cfs_site_request request = { .args.mirror.point.serial = step.serial,
						  .args.mirror.point.term = end->peer.mirror.term };

	switch (step.kind) {
	case CFS_STEP_WAIT:
		break;
	case CFS_STEP_CONFLICT:
		return cfs_end_report(end, step.conflict, 0);
	case CFS_STEP_REVERT:
		return revert(end);
	case CFS_STEP_RESTARTED:
		return cfs_end_control(end, CFS_MIRROR_ORDER,
				       (struct cfs_site_request){ .args.mirror.order.clear =
									  CFS_ORDER_RESTART },
				       NULL);
	case CFS_STEP_ADVANCE:
		return cfs_end_control(end, CFS_MIRROR_ADVANCE, request, NULL);
	case CFS_STEP_SEND:
	case CFS_STEP_RECEIVE:
		return run_round(end, step);
	case CFS_STEP_FREEZE:
		return freeze(end, step.planned);
	case CFS_STEP_THAW:
		return cfs_end_control(end, CFS_MIRROR_THAW, request, NULL);
	case CFS_STEP_HAND_OVER:
		return change_role(end, CFS_MIRROR_HAND_OVER, request);
	case CFS_STEP_TAKE_OVER:
		return change_role(end, CFS_MIRROR_TAKE_OVER, request);
	case CFS_STEP_YIELD:
		return step.renews ? cfs_end_control(end, CFS_MIRROR_YIELD, request, NULL) :
				     yield(end, request);
	}
	return 0;
}
