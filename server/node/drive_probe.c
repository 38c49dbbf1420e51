// SPDX-License-Identifier: MIT
/* drive_probe.c - see drive_probe.h. */
#include "server/node/drive_probe.h"

#include "base/hash.h"
#include "crypt/luks.h"
#include "dev/bind.h"
#include "ring/loop.h"

#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

struct cfs_drive_probe {
	_Atomic unsigned refs; /* the owner's, and the thread's until the results are complete */
	struct cfs_probed_drive result;
	char path[PATH_MAX];
	char record[PATH_MAX]; /* a symbolic link to the serial number; or empty */
	struct {
		struct cfs_loop *loop; /* the probe's thread may outlive it */
		bool wide;
		uint32_t flags;
		struct cfs_dev *dev;
		int bind_error;
	} open;
};

void cfs_drive_probe_put(struct cfs_drive_probe *probe)
{
	if (!probe || atomic_fetch_sub(&probe->refs, 1) > 1)
		return;
	cfs_dev_close(probe->open.dev);
	free(probe);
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

static void find_serial(struct cfs_drive_probe *probe)
{
	char *serial = probe->result.facts.serial, recorded[CFS_SERIAL_BYTES] = "";

	(void)!readlink(probe->record, recorded, sizeof(recorded) - 1);
	if (!serial[0] && !cfs_dev_serial(probe->path, serial)) {
		memcpy(serial, recorded, sizeof(recorded));
	} else if (strcmp(serial, recorded) != 0) {
		unlink(probe->record);
		(void)!symlink(serial, probe->record);
	}
}

static void read_facts(struct cfs_drive_probe *probe)
{
	struct cfs_drive_facts *facts = &probe->result.facts;
	const int fd = open(probe->path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
	struct stat st = { 0 };
	struct cfs_nvme_ns ns;

	if (fd >= 0 && !fstat(fd, &st) && !S_ISCHR(st.st_mode))
		facts->size_bytes = (uint64_t)cfs_max(lseek(fd, 0, SEEK_END), (off_t)0);
	if (fd >= 0)
		close(fd);
	if (S_ISREG(st.st_mode) || cfs_nvme_identify(probe->path, &ns))
		return;
	facts->smart = ns.health;
	snprintf(facts->serial, sizeof(facts->serial), "%s", ns.serial);
	if (cfs_dev_is_nvme(probe->path))
		facts->size_bytes = ns.size_bytes;
}

static void open_and_peek(struct cfs_drive_probe *probe)
{
	struct cfs_probed_drive *result = &probe->result;
	int rc = cfs_dev_open_unbound(probe->open.wide, probe->path, probe->open.flags,
				      &probe->open.dev);

	if (!rc)
		rc = cfs_store_peek(probe->open.dev, &result->peek, result->why,
				    sizeof(result->why));
	if (rc && !result->why[0])
		snprintf(result->why, sizeof(result->why), "%s", strerror(-rc));
	result->peek_error = rc;
}

static void *run(void *arg)
{
	struct cfs_drive_probe *probe = arg;

	switch (probe->result.kind) {
	case CFS_PROBE_SERIAL:
		find_serial(probe);
		break;
	case CFS_PROBE_FACTS:
		read_facts(probe);
		find_serial(probe);
		break;
	case CFS_PROBE_OPEN:
		open_and_peek(probe);
		break;
	case CFS_PROBE_LABEL:
		await_writes(probe->path);
		probe->result.peek_error = cfs_store_peek_at(probe->path, &probe->result.peek);
		break;
	}
	if (probe->result.kind != CFS_PROBE_SERIAL)
		probe->result.facts.on_luks = cfs_is_on_luks(probe->path);
	cfs_drive_probe_put(probe);
	return NULL;
}

/* Signals go to the main thread. Frees the probe and returns NULL if it gets no thread. */
static struct cfs_drive_probe *spawn(struct cfs_drive_probe *probe)
{
	pthread_t thread;
	sigset_t all, old;
	int rc;

	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &old);
	rc = pthread_create(&thread, NULL, run, probe);
	pthread_sigmask(SIG_SETMASK, &old, NULL);
	if (rc) {
		free(probe);
		return NULL;
	}
	pthread_detach(thread);
	return probe;
}

static struct cfs_drive_probe *create(enum cfs_probe_kind kind, const char *path)
{
	struct cfs_drive_probe *probe = calloc(1, sizeof(*probe));

	if (!probe)
		return NULL;
	atomic_init(&probe->refs, 2);
	probe->result.kind = kind;
	snprintf(probe->path, sizeof(probe->path), "%s", path);
	return probe;
}

struct cfs_drive_probe *cfs_drive_probe_start(enum cfs_probe_kind kind, const char *path,
					      const char *state_dir)
{
	struct cfs_drive_probe *probe = create(kind, path);

	if (!probe)
		return NULL;
	if (state_dir)
		snprintf(probe->record, sizeof(probe->record), "%s/serial-%016" PRIx64, state_dir,
			 cfs_hash64(path, strlen(path), 0));
	return spawn(probe);
}

struct cfs_drive_probe *cfs_drive_probe_open(struct cfs_loop *loop, const char *path,
					     uint32_t flags)
{
	struct cfs_drive_probe *probe = create(CFS_PROBE_OPEN, path);

	if (!probe)
		return NULL;
	probe->open.loop = loop;
	probe->open.wide = cfs_loop_is_wide(loop);
	probe->open.flags = flags;
	return spawn(probe);
}

static void bind_device(void *arg)
{
	struct cfs_drive_probe *probe = arg;

	probe->open.bind_error = cfs_dev_bind(probe->open.dev, probe->open.loop, probe->open.flags);
}

int cfs_drive_probe_take(struct cfs_drive_probe *probe, struct cfs_service *service,
			 struct cfs_node_target *target)
{
	cfs_service_run(service, target->reactor, bind_device, probe);
	if (!probe->open.bind_error)
		target->dev = probe->open.dev;
	probe->open.dev = NULL;
	target->facts.on_luks = probe->result.facts.on_luks;
	return probe->open.bind_error;
}

const struct cfs_probed_drive *cfs_drive_probe_result(const struct cfs_drive_probe *probe)
{
	return atomic_load(&probe->refs) > 1 ? NULL : &probe->result;
}
