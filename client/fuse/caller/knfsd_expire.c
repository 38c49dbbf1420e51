// SPDX-License-Identifier: MIT
/* knfsd_expire.c - see knfsd_expire.h. */
#include "client/fuse/caller/knfsd_expire.h"

#include "base/cond.h"
#include "base/log.h"
#include "client/cache/numbering.h"
#include "client/core/chan.h"
#include "client/core/client.h"
#include "client/core/spawn.h"
#include "client/fuse/kernel.h"

#include <dirent.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define CLIENTS "/proc/fs/nfsd/clients"

enum { WAIT_MS = 1000, SEARCHES_MAX = 64, MINOR_BITS = 20 };

static _Atomic unsigned n_searches;

static FILE *open_file(const char *client, const char *name, const char *mode)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), CLIENTS "/%s/%s", client, name);
	return fopen(path, mode);
}

/* A line of `states` begins with an ID, which @skipped matches. */
static bool has_line(const char *client, const char *name, const char *skipped, const char *text)
{
	FILE *file = open_file(client, name, "re");
	char line[PATH_MAX];
	bool found = false;

	while (file && !found && fgets(line, sizeof(line), file))
		found = !strncmp(line + strspn(line, skipped), text, strlen(text));
	if (file)
		fclose(file);
	return found;
}

static const char *expire(const char *client)
{
	FILE *control = open_file(client, "ctl", "we");

	if (control)
		fputs("expire\n", control);
	return control && !fclose(control) ? "has been expired" : "cannot be expired";
}

/*
 * The expiry waits for this mount, so the thread must not keep /dev/fuse open if the daemon dies.
 * Without its descriptors it cannot log either, and returns a text or nullptr.
 */
static void *search(void *state)
{
	DIR *clients = close_range(STDERR_FILENO + 1, UINT_MAX, CLOSE_RANGE_UNSHARE) ?
			       nullptr :
			       opendir(CLIENTS);
	const char *outcome = nullptr;

	for (const struct dirent *entry; clients && (entry = readdir(clients));)
		if (has_line(entry->d_name, "info", "", "status: courtesy") &&
		    has_line(entry->d_name, "states", "- x0123456789abcdef:", state))
			outcome = expire(entry->d_name);
	if (clients)
		closedir(clients);
	free(state);
	n_searches--;
	return (void *)(uintptr_t)outcome;
}

void cfs_knfsd_expire_lockers(struct cfs_client *c, uint64_t ino)
{
	const uint32_t device = __atomic_load_n(&c->kernel->device, __ATOMIC_RELAXED);
	const struct timespec until = cfs_cond_after(WAIT_MS);
	void *outcome = nullptr;
	pthread_t thread;
	char *state;

	if (asprintf(&state, "{ type: lock, superblock: \"%02x:%02x:%" PRIu64 "\"",
		     device >> MINOR_BITS, device & ((1u << MINOR_BITS) - 1),
		     cfs_reported_ino(ino)) < 0)
		return;
	if (++n_searches > SEARCHES_MAX || cfs_spawn(search, state, &thread)) {
		n_searches--;
		free(state);
		return;
	}
	cfs_chan_waiting(cfs_thread_self(c)->chan, true);
	if (pthread_clockjoin_np(thread, &outcome, CLOCK_MONOTONIC, &until))
		pthread_detach(thread);
	cfs_chan_waiting(cfs_thread_self(c)->chan, false);
	if (outcome)
		cfs_info("inode %" PRIu64
			 " is locked by an NFS client whose lease has run out, and which %s",
			 ino, (const char *)outcome);
}
