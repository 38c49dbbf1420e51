// SPDX-License-Identifier: MIT
/* runner_control.c - the main reactor's side of a runner; see runner.h. */
#include "server/node/sharding/runner_i.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define STALLED_NS (3 * CFS_NSEC_PER_SEC)

char *cfs_member_dir(const char *state_dir, uint64_t member)
{
	char *path;

	return asprintf(&path, "%s/member-%08" PRIx64, state_dir, member) < 0 ? NULL : path;
}

static void woken(struct cfs_mail *mail)
{
	struct cfs_runner *r = cfs_container_of(mail, struct cfs_runner, wake);

	atomic_store(&r->waking, false);
	cfs_runner_tick(&r->timer);
	atomic_fetch_sub(&r->mail, 1);
}

static void wake(struct cfs_runner *r)
{
	if (atomic_load(&r->ended))
		return;
	if (r->main_clock == r->host.p.clock) {
		cfs_runner_tick(&r->timer);
	} else if (!atomic_exchange(&r->waking, true)) {
		atomic_fetch_add(&r->mail, 1);
		cfs_clock_post(r->host.p.clock, &r->wake);
	}
}

static bool init_host(struct cfs_host *host, const struct cfs_host *node, uint64_t member,
		      const struct cfs_reactor_seams *seams)
{
	*host = (struct cfs_host){ .p = node->p,
				   .advertise = node->advertise,
				   .state_dir = cfs_member_dir(node->state_dir, member),
				   .state_fd = -1,
				   .tasks = node->tasks,
				   .service = node->service,
				   .reactor = cfs_guest_reactor(node->service,
								cfs_member_shard(member), seams),
				   .directory = cfs_directory_new(host),
				   .scratch = malloc(CFS_BODY_MAX) };
	host->p.clock = seams->clock;
	host->p.net = seams->net;
	host->p.local_net = NULL;
	host->p.n_members = 0;
	memcpy(host->cluster, node->cluster, sizeof(host->cluster));
	return host->state_dir && host->reactor && host->directory && host->scratch;
}

int cfs_runner_start(struct cfs_host *node, struct cfs_event_log *event_log, uint64_t member,
		     unsigned target_index, struct cfs_runner **ret)
{
	struct cfs_reactor_seams seams = { node->p.clock, node->p.net };
	const int rc = node->p.shard_thread ?
			       node->p.shard_thread(node->p.arg, cfs_member_shard(member), &seams) :
			       0;
	struct cfs_runner *r = rc ? NULL : calloc(1, sizeof(*r));
	struct cfs_target_status target;

	if (!r)
		return rc ? rc : -ENOMEM;
	pthread_mutex_init(&r->lock, NULL);
	if (!init_host(&r->host, node, member, &seams)) {
		cfs_runner_free(r);
		return -ENOMEM;
	}
	cfs_service_status(node->service, target_index, &target);
	r->lent = cfs_service_lend(node->service, target_index);
	r->member.replica = (struct cfs_replica){ .host = &r->host,
						  .id = cfs_member_shard(member),
						  .hooks = &cfs_runner_replica_hooks,
						  .arg = r,
						  .member = (uint32_t)member,
						  .journal_target = { target.path,
								      target.id,
								      target.dev,
								      r->lent.store,
								      { seams.clock, r->lent.home },
								      target.drive } };
	r->member.event_log = event_log;
	r->main_clock = node->p.clock;
	r->report.member = member;
	r->timer.fn = cfs_runner_tick;
	r->wake.fn = woken;
	cfs_member_init(&r->member, &cfs_runner_member_hooks);
	*ret = r;
	cfs_runner_set_view(r, cfs_directory_view(node->directory));
	return 0;
}

void cfs_runner_set_view(struct cfs_runner *r, struct cfs_shard_view *view)
{
	cfs_shard_view_get(view);
	pthread_mutex_lock(&r->lock);
	cfs_shard_view_put(r->next_view);
	r->next_view = view;
	pthread_mutex_unlock(&r->lock);
	wake(r);
}

struct cfs_member_report cfs_runner_report(struct cfs_runner *r)
{
	struct cfs_member_report report;

	pthread_mutex_lock(&r->lock);
	report = r->report;
	/* A thread that hangs must not look like a leader. */
	if (report.phase != CFS_MEMBER_FAILED &&
	    cfs_clock_boot_ns(r->main_clock) > r->reported_ns + STALLED_NS)
		report.phase = CFS_MEMBER_STARTING;
	pthread_mutex_unlock(&r->lock);
	return report;
}

void cfs_runner_notes(struct cfs_runner *r, struct cfs_notes *notes)
{
	pthread_mutex_lock(&r->lock);
	for (uint32_t i = 0; i < r->notes.count; i++)
		cfs_notes_add(notes, (enum cfs_note_severity)r->notes.items[i].severity,
			      "shard %" PRIu32 ": %s", r->member.replica.id,
			      r->notes.items[i].text);
	pthread_mutex_unlock(&r->lock);
}

bool cfs_runner_serves(struct cfs_runner *r)
{
	const uint64_t phase = cfs_runner_report(r).phase;

	return !atomic_load(&r->stop) &&
	       (phase == CFS_MEMBER_FOLLOWING || phase == CFS_MEMBER_LEADING);
}

unsigned cfs_runner_connections(const struct cfs_runner *r)
{
	return r->member.n_conns;
}

void cfs_runner_checkpoint(struct cfs_runner *r)
{
	atomic_store(&r->checkpoint, true);
}

bool cfs_runner_retire(struct cfs_runner *r)
{
	atomic_store(&r->retire, true);
	wake(r);
	return cfs_runner_serves(r) && !atomic_load(&r->retired);
}

void cfs_runner_stop(struct cfs_runner *r)
{
	if (!atomic_exchange(&r->stop, true))
		wake(r);
}

bool cfs_runner_has_ended(struct cfs_runner *r)
{
	return atomic_load(&r->ended) && !atomic_load(&r->mail);
}

void cfs_runner_free(struct cfs_runner *r)
{
	cfs_shard_view_put(r->next_view);
	cfs_directory_free(r->host.directory);
	pthread_mutex_destroy(&r->lock);
	free(r->host.scratch);
	free(r->host.state_dir);
	free(r);
}
