/* SPDX-License-Identifier: MIT */
/* watch.c - see watch.h. State: the caller's struct cfs_watch; the server's thread. */
#include "server/node/watch.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <unistd.h>

#include "base/backoff.h"
#include "base/base.h"
#include "base/log.h"
#include "crypt/luks.h"
#include "dev/nvme.h"
#include "server/node/node_i.h"
#include "server/node/online_disks.h"
#include "server/node/twins.h"

#define LOOK_NS CFS_NSEC_PER_SEC
#define STEP_NS (100 * CFS_NSEC_PER_MSEC)
#define FACTS_NS (600 * CFS_NSEC_PER_SEC)
#define RETRY_MAX_NS (2048 * LOOK_NS)

bool cfs_watch_present(const char *path)
{
	struct cfs_nvme_ns ns;
	uint64_t bytes;
	bool empty;
	int fd;

	if (cfs_dev_is_nvme(path))
		return !cfs_nvme_identify(path, &ns);
	/* the node of a drive that was pulled may still be there: its device says no */
	fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
	if (fd < 0)
		return false;
	empty = !ioctl(fd, BLKGETSIZE64, &bytes) && !bytes;
	close(fd);
	return !empty;
}

static bool is_missing(const struct cfs_node_target *t)
{
	return !t->dev || t->dev->stat.gone;
}

/* the data reactor with the fewest devices, if there is one */
static unsigned choose_reactor(const struct cfs_watch *w)
{
	const struct cfs_reactor_seams *seams;
	unsigned load[1 + CFS_DATA_REACTORS_MAX] = { 0 },
			  best = cfs_data_threads_seams(w->threads, &seams);

	for (unsigned i = 0; i < w->n_targets; i++)
		load[w->targets[i].reactor] += !is_missing(&w->targets[i]);
	for (unsigned i = best; i > 0; i--)
		if (load[i] <= load[best])
			best = i;
	return best;
}

static void begin_reopen(struct cfs_watch *w, unsigned i, const struct cfs_store_peek *peek)
{
	const unsigned reactor = choose_reactor(w);

	w->reopen =
		(struct cfs_reopen){ .node = w->node,
				     .target = &w->targets[i],
				     .peek = *peek,
				     .dev_flags = w->dev_flags[i],
				     .reactor = reactor,
				     .loop = reactor ? cfs_data_threads_loop(w->threads, reactor) :
						       w->loop };
}

static bool is_absent(const struct cfs_watch *w, unsigned i)
{
	const char *path;

	for (unsigned k = 0; (path = cfs_service_absent(w->node->host.service, k)); k++)
		if (path == w->targets[i].path)
			return true;
	return false;
}

static void retry_later(struct cfs_watch *w, unsigned i)
{
	struct cfs_watched_drive *drive = &w->drives[i];

	drive->failures++;
	drive->label_due_ns = cfs_clock_boot_ns(w->clock) +
			      cfs_backoff_nth(drive->failures, LOOK_NS, RETRY_MAX_NS);
}

/* Releases the drive, so that it can be formatted or tried again. */
static void note_failure(struct cfs_watch *w, unsigned i)
{
	struct cfs_reopen closing = { .node = w->node, .target = &w->targets[i] };

	cfs_reopen_give_up_device(&closing);
	w->targets[i].failed = true;
}

static void start_probe(struct cfs_watch *w, unsigned i, enum cfs_probe_kind kind)
{
	w->drives[i].probe =
		cfs_drive_probe_start(kind, w->targets[i].path, w->node->host.p.state_dir);
}

static void note_label_error(struct cfs_watch *w, unsigned i, int err)
{
	const bool absent = err == -ENOENT || err == -ENXIO || err == -ENODEV;

	if (err && !absent && err != w->drives[i].label_error)
		cfs_warn("target %s is not used: its label is missing or unusable: %s",
			 w->targets[i].path, strerror(-err));
	w->drives[i].label_error = err;
}

static void take_result(struct cfs_watch *w, unsigned i, const struct cfs_probed_drive *result)
{
	struct cfs_node_target *t = &w->targets[i];
	const bool forbidden = w->node->host.p.luks_required && !result->facts.on_luks;

	if (result->kind == CFS_PROBE_LABEL && !result->peek_error && forbidden) {
		if (w->drives[i].label_error != -ENOKEY)
			cfs_err("target %s " CFS_TEXT_NOT_ON_LUKS, t->path);
		w->drives[i].label_error = -ENOKEY;
	} else if (result->kind == CFS_PROBE_LABEL) {
		note_label_error(w, i, result->peek_error);
		if (result->peek_error) /* a label that appears later is news */
			t->failed = false;
		else if (!w->reopen.target)
			begin_reopen(w, i, &result->peek);
	} else if (result->facts.smart.known || !t->facts.smart.known) {
		t->facts = result->facts;
	}
}

static struct cfs_opening *opening_of(const struct cfs_watch *w, unsigned i)
{
	return cfs_service_deferred(w->node->host.service, w->targets[i].path);
}

static void end_attempt(struct cfs_watch *w, unsigned i)
{
	if (is_absent(w, i)) {
		note_failure(w, i);
		retry_later(w, i);
	} else {
		w->drives[i] = (struct cfs_watched_drive){ .probe = NULL };
		w->targets[i].failed = false;
	}
}

static void attach_once_loaded(struct cfs_watch *w, unsigned i)
{
	struct cfs_opening *opening = opening_of(w, i);
	char why[256];

	if (!cfs_opening_is_ready(opening))
		return;
	if (cfs_service_attach_opening(w->node->host.service, opening, why, sizeof(why)))
		cfs_err("target %s is not used: %s", w->targets[i].path, why);
	end_attempt(w, i);
}

static bool needs_reopening(const struct cfs_watch *w, const struct cfs_node_target *t)
{
	struct cfs_target_status status;

	return is_missing(t) ||
	       (cfs_node_disk_status(w->node, t->path, &status) && status.store.writable_again);
}

static void follow_drive(struct cfs_watch *w, unsigned i, uint64_t now)
{
	struct cfs_watched_drive *drive = &w->drives[i];
	const struct cfs_node_target *t = &w->targets[i];

	/* the start has told of those without a device */
	if (t->dev && t->dev->stat.gone && !drive->gone) {
		cfs_err("target %s is degraded: its device is gone; what it holds cannot be read until it is back",
			t->path);
		drive->gone = true;
	}
	if (drive->probe) {
		if (!cfs_drive_probe_result(drive->probe))
			return;
		take_result(w, i, cfs_drive_probe_result(drive->probe));
		cfs_drive_probe_put(drive->probe);
		drive->probe = NULL;
	}
	if (opening_of(w, i)) {
		attach_once_loaded(w, i);
	} else if (needs_reopening(w, t) && now >= drive->label_due_ns && !w->reopen.target) {
		start_probe(w, i, CFS_PROBE_LABEL);
		drive->label_due_ns = now + LOOK_NS;
	} else if (!is_missing(t) && now >= drive->facts_due_ns) {
		start_probe(w, i, CFS_PROBE_FACTS);
		drive->facts_due_ns = now + FACTS_NS;
	}
}

static bool is_any_loading(const struct cfs_watch *w)
{
	for (unsigned i = 0; i < w->n_targets; i++)
		if (opening_of(w, i))
			return true;
	return false;
}

/* false: the node must be started anew. That would not help a drive which has failed already */
static bool follow_reopen(struct cfs_watch *w)
{
	const enum cfs_reopen_result result = cfs_reopen_step(&w->reopen);
	const unsigned i = (unsigned)(w->reopen.target - w->targets);

	if (result == CFS_REOPEN_RUNNING)
		return true;
	w->reopen.target = NULL;
	if (result == CFS_REOPEN_RESTART && !w->targets[i].failed)
		return is_any_loading(w); /* a stop would end the process now, so it is postponed */
	if (!opening_of(w, i))
		end_attempt(w, i);
	return true;
}

static void look(struct cfs_timer *timer)
{
	struct cfs_watch *w = cfs_container_of(timer, struct cfs_watch, timer);
	const uint64_t now = cfs_clock_boot_ns(w->clock);
	bool probing = false;

	for (unsigned i = 0; i < w->n_targets; i++) {
		if (&w->targets[i] != w->reopen.target)
			follow_drive(w, i, now);
		probing |= w->drives[i].probe || opening_of(w, i);
	}
	if (!w->reopen.target || follow_reopen(w))
		cfs_timer_set(w->clock, &w->timer,
			      now + (w->reopen.target || probing ? STEP_NS : LOOK_NS));
	else
		w->back(w->arg);
}

void cfs_watch_start(struct cfs_watch *w)
{
	const char *paths[CFS_NODE_TARGETS_MAX] = { NULL };

	for (unsigned i = 0; i < w->n_targets; i++) {
		paths[i] = w->targets[i].path;
		if (w->targets[i].dev && is_absent(w, i) && !opening_of(w, i))
			note_failure(w, i);
		if (is_missing(&w->targets[i]) || opening_of(w, i))
			start_probe(w, i, CFS_PROBE_SERIAL);
	}
	cfs_twins_configure(paths, w->n_targets);
	cfs_service_watch(w->node->host.service, w->targets, w->n_targets);
	w->timer = (struct cfs_timer){ .fn = look };
	cfs_timer_set(w->clock, &w->timer, cfs_clock_boot_ns(w->clock) + LOOK_NS);
}

void cfs_watch_stop(struct cfs_watch *w)
{
	if (!w->clock)
		return;
	cfs_timer_cancel(w->clock, &w->timer);
	for (unsigned i = 0; i < w->n_targets; i++)
		cfs_drive_probe_put(w->drives[i].probe);
	cfs_reopen_cancel(&w->reopen);
	*w = (struct cfs_watch){ .clock = NULL };
}
