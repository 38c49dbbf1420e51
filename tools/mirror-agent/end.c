// SPDX-License-Identifier: MIT
/* end.c - see end.h. */
#include "tools/mirror-agent/end.h"

#include "base/log.h"
#include "tools/mirror-agent/wait.h"

#include <claudefs/wire_shard.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

enum { TICK_MS = 200, ROUND_REPORT_MS = 1000, IDLE_REPORT_MS = 5000, BUSY_MS = 60000 };
enum { CHECK_POLL_MS = 50, CHECK_QUIET_POLLS = 100, VANISH_POLLS = 20 };

static const char *const purposes[CFS_MIRROR_VERBS] = {
	[CFS_MIRROR_CONFIGURE] = "set the interval",
	[CFS_MIRROR_ORDER] = "complete an order",
	[CFS_MIRROR_CLAIM] = "claim the mirror",
	[CFS_MIRROR_REVERT] = "revert the replica",
	[CFS_MIRROR_SNAPSHOT] = "take a snapshot",
	[CFS_MIRROR_ADVANCE] = "complete the round",
	[CFS_MIRROR_FREEZE] = "make the primary read-only",
	[CFS_MIRROR_THAW] = "make the primary writable",
	[CFS_MIRROR_HAND_OVER] = "demote the primary",
	[CFS_MIRROR_TAKE_OVER] = "promote the replica",
	[CFS_MIRROR_YIELD] = "resync",
	[CFS_MIRROR_BEGIN] = "start a round on the replica",
	[CFS_MIRROR_RECEIVE] = "update the replica",
	[CFS_MIRROR_COMMIT] = "commit the round",
	[CFS_MIRROR_NOTE] = "list the inexact files",
	[CFS_MIRROR_PASSED] = "record the state of the volumes",
	[CFS_MIRROR_AGE] = "delete the points that were kept for moved files",
	[CFS_MIRROR_OFFER] = "store the settings for a promotion",
};

/* A volume on another shard than its directory refuses changes just before it goes. */
bool cfs_end_has_vanished(const struct cfs_end *end, const struct cfs_site *member, int rc)
{
	struct cfs_site_record record;

	if (rc != -ENOKEY && rc != -ENOENT && rc != -ESTALE && rc != -EBUSY)
		return false;
	for (unsigned left = rc == -EBUSY ? VANISH_POLLS : 0;; left--) {
		if (cfs_site_read(member, &record) == -ENOKEY)
			return true;
		if (!left || !cfs_agent_sleep(end->tunnel.stop_fd, CHECK_POLL_MS))
			return false;
	}
}

int cfs_end_check(struct cfs_end *end, int rc, const char *what)
{
	if (end->is_lane && end->site.id && cfs_end_has_vanished(end, &end->site, rc))
		return cfs_tunnel_fail(&end->tunnel, CFS_END_VANISHED);
	return rc < 0 ?
		       cfs_tunnel_fail(&end->tunnel, "cannot %s: %s", what, cfs_site_strerror(rc)) :
		       0;
}

bool cfs_end_awaits_check(struct cfs_end *end, const struct cfs_site *site, int rc,
			  unsigned *repeats)
{
	if (rc != -EINPROGRESS)
		return false;
	if (++*repeats == CHECK_QUIET_POLLS)
		cfs_info("mirror %016" PRIx64 ": waiting until shard %u has checked its metadata",
			 end->site.id, cfs_shard_of(site->root));
	return cfs_agent_sleep(end->tunnel.stop_fd, CHECK_POLL_MS);
}

int cfs_end_read(struct cfs_end *end, struct cfs_site_record *ret_record)
{
	const int rc = cfs_site_read(&end->site, ret_record);

	if (rc)
		return cfs_end_check(end, rc, "continue");
	return cfs_site_is_agent(&end->site, &ret_record->mirror) ? 0 :
								    cfs_tunnel_stop(&end->tunnel);
}

int cfs_end_refuse_freeze(struct cfs_end *end, const struct cfs_site *site, int rc)
{
	struct cfs_site_name name;

	if (rc == -ENOLCK && cfs_site_lost_writer(site, &name))
		return cfs_tunnel_fail(
			&end->tunnel,
			"cannot %s: client %s may have unstored writes: let it reconnect, or evict it",
			purposes[CFS_MIRROR_FREEZE], name.text);
	return cfs_end_check(end, rc, purposes[CFS_MIRROR_FREEZE]);
}

int cfs_end_refused(struct cfs_end *end, enum cfs_mirror_verb verb, int rc, uint64_t ino)
{
	struct cfs_site_name name;

	if (verb == CFS_MIRROR_FREEZE)
		return cfs_end_refuse_freeze(end, &end->site, rc);
	if (!ino)
		return cfs_end_check(end, rc, purposes[verb]);
	name = cfs_site_name(&end->site, ino);
	return cfs_tunnel_fail(&end->tunnel, "cannot %s: %s: %s", purposes[verb], name.text,
			       cfs_site_strerror(rc));
}

/* Recalls take as long as their clients. If the shard falls silent, the monitor's report fails. */
static bool waits_for_clients(enum cfs_mirror_verb verb)
{
	return verb == CFS_MIRROR_SNAPSHOT || verb == CFS_MIRROR_FREEZE ||
	       verb == CFS_MIRROR_COMMIT || verb == CFS_MIRROR_REVERT;
}

int cfs_end_control(struct cfs_end *end, enum cfs_mirror_verb verb, struct cfs_site_request request,
		    struct cfs_mirror_result *ret_result)
{
	const uint64_t until_ms = cfs_agent_now_ms() + BUSY_MS;
	struct cfs_mirror_result result;

	request.cancel = waits_for_clients(verb) ? end->cancel : NULL;
	while (end->tunnel.state == CFS_TUNNEL_OPEN) {
		const int rc = cfs_site_control(&end->site, verb, request, &result);

		if (!rc && ret_result)
			*ret_result = result;
		if (rc != -EAGAIN || cfs_agent_now_ms() >= until_ms)
			return rc ? cfs_end_refused(end, verb, rc, result.ino) : 0;
		if (verb == CFS_MIRROR_REVERT)
			request.args.mirror.undo.progress = 0;
		cfs_agent_sleep(end->tunnel.stop_fd, TICK_MS);
	}
	return -ECANCELED;
}

int cfs_end_attempt(const struct cfs_end *end, uint64_t root, enum cfs_mirror_verb verb,
		    struct cfs_site_request request)
{
	const struct cfs_site site = { .fs = end->site.fs, .root = root };
	const int rc = cfs_site_control(&site, verb, request, nullptr);

	return cfs_end_has_vanished(end, &site, rc) ? 0 : rc;
}

static const char *warning(const struct cfs_end *end, char ret_text[CFS_MIRROR_ERROR_MAX])
{
	const int offers_rc = end->offers_rc, rc = offers_rc ?: end->previous_rc;

	if (!rc)
		return "";
	snprintf(ret_text, CFS_MIRROR_ERROR_MAX, CFS_MIRROR_WARNING "cannot %s: %s",
		 purposes[offers_rc ? CFS_MIRROR_OFFER : CFS_MIRROR_AGE], cfs_site_strerror(rc));
	return ret_text;
}

static int report_locked(struct cfs_end *end, const char *error, uint64_t syncs_done)
{
	struct cfs_site_request request = {
		.args.mirror.report.syncs_done = syncs_done,
		.args.mirror.report.round_bytes = end->round_bytes,
		.args.mirror.report.peer_answered = end->tunnel.heard_ms >= end->reported_ms,
	};
	struct cfs_site_record record;
	char text[CFS_MIRROR_ERROR_MAX];
	const int rc = cfs_end_read(end, &record);

	if (rc)
		return rc;
	if (!error)
		error = record.error;
	else if (!*error)
		error = warning(end, text);
	if (strcmp(error, record.error) != 0)
		cfs_log(*error ? CFS_LOG_WARN : CFS_LOG_INFO, "mirror %016" PRIx64 ": %s",
			end->site.id, *error ? error : "recovered");
	request.name = error;
	request.name_len = strlen(error);
	request.args.mirror.report.link_bytes = atomic_exchange(&end->tunnel.bytes, 0);
	end->link_bytes += request.args.mirror.report.link_bytes;
	end->reported_ms = cfs_agent_now_ms();
	return cfs_end_check(end, cfs_site_control(&end->site, CFS_MIRROR_REPORT, request, NULL),
			     "record the mirror's status");
}

int cfs_end_report(struct cfs_end *end, const char *error, uint64_t syncs_done)
{
	int rc;

	pthread_mutex_lock(&end->lock);
	rc = report_locked(end, error, syncs_done);
	pthread_mutex_unlock(&end->lock);
	return rc;
}

void cfs_end_set_in_round(struct cfs_end *end, bool in_round)
{
	pthread_mutex_lock(&end->lock);
	end->in_round = in_round;
	end->progressed = false;
	pthread_mutex_unlock(&end->lock);
}

static bool round_is_outdated(struct cfs_end *end)
{
	const struct cfs_mirror *before = &end->own.mirror;
	constexpr uint64_t harmless = CFS_ORDER_MOVED | CFS_ORDER_ADOPT;
	struct cfs_site_record now;

	/* A new promotion needs this round anyway. */
	return cfs_end_read(end, &now) || now.config_hash != end->own.config_hash ||
	       now.mirror.role != before->role ||
	       ((now.mirror.orders ^ before->orders) & ~harmless &&
		now.mirror.orders != (before->orders | CFS_ORDER_PROMOTE));
}

/* The error of a top may be that of a member. */
static bool error_is_obsolete(const struct cfs_end *end)
{
	return end->progressed && !(end->in_round && end->own.mirror.orders & CFS_ORDER_TOP);
}

static void *monitor(void *arg)
{
	struct cfs_end *end = arg;

	while (cfs_agent_sleep(end->tunnel.stop_fd, TICK_MS)) {
		cfs_tunnel_ping(&end->tunnel);
		pthread_mutex_lock(&end->lock);
		if (!cfs_agent_sleep(end->exit_fd, 0) || (end->in_round && round_is_outdated(end)))
			cfs_tunnel_stop(&end->tunnel);
		else if (end->site.id &&
			 cfs_agent_now_ms() >= end->reported_ms + (end->in_round ? ROUND_REPORT_MS :
										   IDLE_REPORT_MS))
			report_locked(end, error_is_obsolete(end) ? "" : NULL, 0);
		pthread_mutex_unlock(&end->lock);
	}
	claudefs_cancel_request(end->cancel);
	return NULL;
}

int cfs_end_start_monitor(struct cfs_end *end, pthread_t *ret_thread)
{
	int rc = claudefs_cancel_create(&end->cancel);

	if (!rc)
		rc = -pthread_create(ret_thread, NULL, monitor, end);
	if (rc)
		claudefs_cancel_destroy(end->cancel);
	return cfs_end_check(end, rc, "start a thread");
}

void cfs_end_join_monitor(struct cfs_end *end, pthread_t thread)
{
	pthread_join(thread, NULL);
	claudefs_cancel_destroy(end->cancel);
	end->cancel = NULL;
}
