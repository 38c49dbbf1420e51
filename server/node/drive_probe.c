// SPDX-License-Identifier: MIT
/* drive_probe.c - see drive_probe.h. */
#include "server/node/drive_probe.h"

#include "server/node/watch.h"

#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

struct cfs_drive_probe {
	_Atomic unsigned refs; /* the owner's, and the thread's until the results are complete */
	enum cfs_probe_kind kind;
	unsigned count;
	struct cfs_probed_drive drives[];
};

static void free_probe(struct cfs_drive_probe *probe)
{
	for (unsigned i = 0; i < probe->count; i++)
		free(probe->drives[i].path);
	free(probe);
}

void cfs_drive_probe_put(struct cfs_drive_probe *probe)
{
	if (probe && atomic_fetch_sub(&probe->refs, 1) == 1)
		free_probe(probe);
}

/* Waits wherever a write would, but changes nothing. */
static void await_writes(const char *path)
{
	struct stat st;
	int fd;

	if (stat(path, &st) || (!S_ISREG(st.st_mode) && !S_ISBLK(st.st_mode)))
		return;
	fd = open(path, (S_ISREG(st.st_mode) ? O_WRONLY : O_RDONLY) | O_CLOEXEC);
	if (fd < 0)
		return;
	(void)!(S_ISREG(st.st_mode) ? write(fd, "", 0) : fdatasync(fd));
	close(fd);
}

static void read_labels(struct cfs_drive_probe *probe)
{
	for (struct cfs_probed_drive *d = probe->drives; d < probe->drives + probe->count; d++) {
		d->present = cfs_watch_present(d->path);
		if (!d->present)
			continue;
		await_writes(d->path);
		d->peek_error = cfs_store_peek_at(d->path, &d->peek);
	}
}

static bool is_device(const char *path)
{
	struct stat st;

	return !stat(path, &st) && (S_ISBLK(st.st_mode) || S_ISCHR(st.st_mode));
}

/* Finding a drive by its stable name asks every drive, so that is done once for all. */
static void read_smart(struct cfs_drive_probe *probe)
{
	struct cfs_nvme_ns *all = NULL, ns;
	int n_all = 0;

	for (struct cfs_probed_drive *d = probe->drives; d < probe->drives + probe->count; d++) {
		if (is_device(d->path) && !cfs_nvme_identify(d->path, &ns))
			d->smart = ns.health;
		if (strncmp(d->path, "nvme:", strlen("nvme:")) != 0)
			continue;
		if (!all)
			n_all = cfs_nvme_scan(&all);
		for (int i = 0; all && i < n_all; i++)
			if (!strcmp(all[i].name, d->path))
				d->smart = all[i].health;
	}
	free(all);
}

static void *run(void *arg)
{
	struct cfs_drive_probe *probe = arg;

	if (probe->kind == CFS_PROBE_LABEL)
		read_labels(probe);
	else
		read_smart(probe);
	cfs_drive_probe_put(probe);
	return NULL;
}

/* Signals go to the main thread. */
static bool spawn(struct cfs_drive_probe *probe)
{
	pthread_t thread;
	sigset_t all, old;
	int rc;

	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &old);
	rc = pthread_create(&thread, NULL, run, probe);
	pthread_sigmask(SIG_SETMASK, &old, NULL);
	if (!rc)
		pthread_detach(thread);
	return !rc;
}

struct cfs_drive_probe *cfs_drive_probe_start(enum cfs_probe_kind kind, const char *const *paths,
					      unsigned count)
{
	struct cfs_drive_probe *probe =
		calloc(1, sizeof(*probe) + count * sizeof(probe->drives[0]));
	bool complete = true;

	if (!probe)
		return NULL;
	atomic_init(&probe->refs, 2);
	probe->kind = kind;
	probe->count = count;
	for (unsigned i = 0; i < count; i++) {
		probe->drives[i].path = strdup(paths[i]);
		complete &= probe->drives[i].path != NULL;
	}
	if (complete && spawn(probe))
		return probe;
	free_probe(probe);
	return NULL;
}

const struct cfs_probed_drive *cfs_drive_probe_results(const struct cfs_drive_probe *probe,
						       unsigned *ret_count)
{
	if (atomic_load(&probe->refs) > 1)
		return NULL;
	*ret_count = probe->count;
	return probe->drives;
}
