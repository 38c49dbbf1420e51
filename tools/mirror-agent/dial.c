// SPDX-License-Identifier: MIT
/* dial.c - see dial.h. */
#include "tools/mirror-agent/dial.h"

#include "base/backoff.h"
#include "base/log.h"
#include "tools/mirror-agent/answer.h"
#include "tools/mirror-agent/wait.h"

#include <inttypes.h>
#include <stdio.h>

enum { REDIAL_MIN_MS = 250, REDIAL_MAX_MS = 5000 };

static bool reach_locally(struct cfs_agent *agent, struct cfs_attempt *attempt)
{
	const int rc = cfs_answer_locally(agent, &attempt->socket);

	snprintf(attempt->error, sizeof(attempt->error), "cannot reach the other end: %s",
		 cfs_site_strerror(rc));
	return !rc;
}

static void report(const struct cfs_site *site, const struct cfs_site_record *record,
		   const char *error)
{
	const struct cfs_site_request request = {
		.args.mirror.report.round_bytes = record->mirror.round_bytes,
		.name = error,
		.name_len = strlen(error),
	};

	if (strcmp(error, record->error) != 0)
		cfs_warn("mirror %016" PRIx64 ": %s", site->id, error);
	cfs_site_control(site, CFS_MIRROR_REPORT, request, NULL);
}

/* Returns whether to try again without a delay. */
static bool claim_and_serve(struct cfs_dialer *dialer, const struct cfs_agent_end *end,
			    const struct cfs_site_record *record,
			    const struct cfs_mirror_config *config)
{
	struct cfs_attempt attempt;
	struct cfs_site site = end->site;
	bool again = false;

	if (cfs_agent_claim(end->agent, &site, record->mirror.agent != 0))
		return false;
	dialer->session = cfs_site_session(&site);
	if (config->local ? reach_locally(end->agent, &attempt) :
			    cfs_handshake_reach(site.id, config, &dialer->address, &attempt))
		again = cfs_dialogue_run(end->agent, &site, &attempt.socket, &dialer->step);
	else
		report(&site, record, attempt.error);
	claudefs_disconnect(site.fs, NULL, 0);
	return again;
}

void cfs_dial(struct cfs_dialer *dialer, const struct cfs_agent_end *end,
	      const struct cfs_site_record *record, const struct cfs_mirror_config *config)
{
	const struct cfs_end_state state = { .mirror = record->mirror,
					     .config_hash = record->config_hash };
	const uint64_t requests = cfs_roles_end_requests(&state), start_ms = cfs_agent_now_ms();
	struct cfs_backoff *backoff = &dialer->connection;

	if (requests == backoff->requests && start_ms < backoff->until_ms)
		return;
	if (claim_and_serve(dialer, end, record, config))
		backoff->delay_ms = 0;
	else if (cfs_agent_now_ms() - start_ms >= REDIAL_MAX_MS)
		backoff->delay_ms = REDIAL_MIN_MS;
	else
		backoff->delay_ms =
			cfs_backoff_next(backoff->delay_ms, REDIAL_MIN_MS, REDIAL_MAX_MS);
	backoff->requests = requests;
	backoff->until_ms = cfs_agent_now_ms() + backoff->delay_ms;
}
