/* SPDX-License-Identifier: MIT */
/* watch.c - see watch.h. State: the caller's struct cfs_watch; the server's thread. */
#include "server/node/watch.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/base.h"
#include "base/log.h"
#include "dev/nvme.h"
#include "server/node/node_i.h"

#define LOOK_NS CFS_NSEC_PER_SEC
#define STEP_NS (100 * CFS_NSEC_PER_MSEC)
#define SMART_NS (600 * CFS_NSEC_PER_SEC)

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

/* of those that are missing, or of the others */
static struct cfs_drive_probe *start_probe(const struct cfs_watch *w, enum cfs_probe_kind kind)
{
	const char *paths[CFS_NODE_TARGETS_MAX];
	unsigned count = 0;

	for (unsigned i = 0; i < w->n_targets; i++)
		if (is_missing(&w->targets[i]) == (kind == CFS_PROBE_LABEL))
			paths[count++] = w->targets[i].path;
	return count ? cfs_drive_probe_start(kind, paths, count) : NULL;
}

static void follow_smart(struct cfs_watch *w, uint64_t now)
{
	unsigned count = 0;
	const struct cfs_probed_drive *drives = w->smart ? cfs_drive_probe_results(w->smart, &count) : NULL;

	for (unsigned i = 0; drives && i < count; i++)
		if (drives[i].smart.known)
			cfs_service_set_smart(w->node->host.service, drives[i].path, &drives[i].smart);
	if (drives) {
		cfs_drive_probe_put(w->smart);
		w->smart = NULL;
	}
	if (!w->smart && now >= w->smart_due_ns) {
		w->smart = start_probe(w, CFS_PROBE_SMART);
		w->smart_due_ns = now + SMART_NS;
	}
}

/* the data reactor with the fewest devices, if there is one */
static unsigned choose_reactor(const struct cfs_watch *w)
{
	const struct cfs_reactor_seams *seams;
	unsigned load[1 + CFS_DATA_REACTORS_MAX] = { 0 }, best = cfs_data_threads_seams(w->threads, &seams);

	for (unsigned i = 0; i < w->n_targets; i++)
		load[w->targets[i].reactor] += !is_missing(&w->targets[i]);
	for (unsigned i = best; i > 0; i--)
		if (load[i] <= load[best])
			best = i;
	return best;
}

static void begin_reopen(struct cfs_watch *w, const struct cfs_probed_drive *drive)
{
	const unsigned reactor = choose_reactor(w);

	for (unsigned i = 0; i < w->n_targets; i++)
		if (!strcmp(w->targets[i].path, drive->path))
			w->reopen = (struct cfs_reopen){
				.node = w->node, .target = &w->targets[i], .peek = drive->peek, .dev_flags = w->dev_flags[i],
				.reactor = reactor, .loop = reactor ? cfs_data_threads_loop(w->threads, reactor) : w->loop
			};
}

/* false: one is back whose label cannot be read, which is for a start to judge */
static bool follow_labels(struct cfs_watch *w, uint64_t now)
{
	unsigned count = 0;
	const struct cfs_probed_drive *drives = w->labels ? cfs_drive_probe_results(w->labels, &count) : NULL;
	bool readable = true;

	for (unsigned i = 0; drives && i < count && !w->reopen.target; i++) {
		/* a blank disk in its place would keep the server from starting: it waits for `claudefs target replace` */
		if (!drives[i].present || drives[i].peek_error == -EMEDIUMTYPE)
			continue;
		if (drives[i].peek_error)
			readable = false;
		else
			begin_reopen(w, &drives[i]);
	}
	if (drives) {
		cfs_drive_probe_put(w->labels);
		w->labels = NULL;
	} else if (!w->labels && now >= w->labels_due_ns) {
		w->labels = start_probe(w, CFS_PROBE_LABEL);
		w->labels_due_ns = now + LOOK_NS;
	}
	return readable;
}

/* false: the node must be started anew */
static bool follow_reopen(struct cfs_watch *w)
{
	const enum cfs_reopen_result result = cfs_reopen_step(&w->reopen);

	if (result == CFS_REOPEN_RUNNING)
		return true;
	w->gone[w->reopen.target - w->targets] = false;
	w->reopen.target = NULL;
	w->smart_due_ns = 0;
	return result == CFS_REOPEN_ENDED;
}

static void look(struct cfs_timer *timer)
{
	struct cfs_watch *w = cfs_container_of(timer, struct cfs_watch, timer);
	const uint64_t now = cfs_clock_boot_ns(w->clock);

	for (unsigned i = 0; i < w->n_targets; i++) {
		const struct cfs_node_target *t = &w->targets[i];

		/* the start has told of those without a device; a store that is being loaded tells for itself */
		if (!t->dev || t == w->reopen.target || !t->dev->stat.gone || w->gone[i])
			continue;
		cfs_err("target %s is degraded: its device is gone; what it holds cannot be read until it is back", t->path);
		w->gone[i] = true;
	}
	follow_smart(w, now);
	if (w->reopen.target ? follow_reopen(w) : follow_labels(w, now))
		cfs_timer_set(w->clock, &w->timer, now + (w->reopen.target || w->labels ? STEP_NS : LOOK_NS));
	else
		w->back(w->arg);
}

void cfs_watch_start(struct cfs_watch *w)
{
	w->timer = (struct cfs_timer){ .fn = look };
	cfs_timer_set(w->clock, &w->timer, cfs_clock_boot_ns(w->clock) + LOOK_NS);
}

void cfs_watch_stop(struct cfs_watch *w)
{
	if (!w->clock)
		return;
	cfs_timer_cancel(w->clock, &w->timer);
	cfs_drive_probe_put(w->labels);
	cfs_drive_probe_put(w->smart);
	cfs_reopen_cancel(&w->reopen);
	*w = (struct cfs_watch){ .clock = NULL };
}
