// SPDX-License-Identifier: MIT
/*
 * key_reading.c - see key_reading.h. A loop waits for its helper threads when it ends, so the helper
 * only waits, for a limited time, for a detached thread that does the reading.
 */
#include "crypt/key_reading.h"

#include "base/base.h"

#include <errno.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define TIMEOUT_S 5
#define HUNG_MAX 16u
#define RESULT_NS (2 * CFS_NSEC_PER_SEC)

/* What the two threads share. The one that sets `is_left` second frees it. */
struct attempt {
	sem_t finished;
	atomic_bool is_left;
	struct cfs_key_result result;
	char path[];
};

struct cfs_key_reading {
	cfs_key_read_fn *done; /* NULL once it is cancelled */
	void *arg;
	struct cfs_key_result result;
	char path[];
};

static atomic_uint n_hung;

static void free_attempt(struct attempt *a)
{
	cfs_keyring_wipe(&a->result.ring);
	sem_destroy(&a->finished);
	free(a);
}

static void *read_file(void *arg)
{
	struct attempt *a = arg;

	a->result.rc = cfs_key_file_read(a->path, &a->result.ring, a->result.why);
	sem_post(&a->finished);
	if (atomic_exchange(&a->is_left, true)) {
		atomic_fetch_sub(&n_hung, 1);
		free_attempt(a);
	}
	return NULL;
}

static void fail(struct cfs_key_result *result, int rc, const char *why)
{
	result->rc = rc;
	snprintf(result->why, sizeof(result->why), "%s", why);
}

static bool await(struct attempt *a)
{
	struct timespec end;
	int rc;

	clock_gettime(CLOCK_MONOTONIC, &end);
	end.tv_sec += TIMEOUT_S;
	do
		rc = sem_clockwait(&a->finished, CLOCK_MONOTONIC, &end);
	while (rc && errno == EINTR);
	return !rc;
}

/* The new thread inherits the helper's mask, which blocks all signals. */
static void supervise(void *arg)
{
	struct cfs_key_reading *reading = arg;
	const size_t path_bytes = strlen(reading->path) + 1;
	struct attempt *a;
	pthread_t thread;

	fail(&reading->result, -ETIMEDOUT, "the key file does not answer");
	if (atomic_load(&n_hung) >= HUNG_MAX)
		return;
	a = calloc(1, sizeof(*a) + path_bytes);
	if (a) {
		sem_init(&a->finished, 0, 0);
		memcpy(a->path, reading->path, path_bytes);
	}
	if (!a || pthread_create(&thread, NULL, read_file, a)) {
		fail(&reading->result, -ENOMEM, "cannot read the key file: out of memory");
		free(a);
		return;
	}
	if (!await(a)) {
		atomic_fetch_add(&n_hung, 1);
		if (!atomic_exchange(&a->is_left, true)) {
			pthread_detach(thread);
			return;
		}
		atomic_fetch_sub(&n_hung, 1);
	}
	pthread_join(thread, NULL);
	reading->result = a->result;
	free_attempt(a);
}

static void finish(void *arg)
{
	struct cfs_key_reading *reading = arg;

	if (reading->result.rc)
		cfs_keyring_wipe(&reading->result.ring);
	if (reading->done)
		reading->done(reading->arg, &reading->result);
	cfs_keyring_wipe(&reading->result.ring);
	free(reading);
}

struct cfs_key_reading *cfs_key_reading_start(struct cfs_clock *clock, const char *path,
					      cfs_key_read_fn *done, void *arg)
{
	const size_t path_bytes = strlen(path) + 1;
	struct cfs_key_reading *reading = calloc(1, sizeof(*reading) + path_bytes);

	if (!reading)
		return NULL;
	reading->done = done;
	reading->arg = arg;
	memcpy(reading->path, path, path_bytes);
	if (!clock->ops->offload(clock, supervise, finish, reading))
		return reading;
	free(reading);
	return NULL;
}

void cfs_key_reading_cancel(struct cfs_key_reading *reading)
{
	if (reading)
		reading->done = NULL;
}

static void poll_done(void *arg, const struct cfs_key_result *result)
{
	struct cfs_key_poll *poll = arg;

	poll->reading = NULL;
	poll->valid_until_ns = cfs_clock_boot_ns(poll->clock) + RESULT_NS;
	poll->rc = result->rc;
	poll->key = result->ring.keys[0];
	memcpy(poll->why, result->why, sizeof(poll->why));
}

bool cfs_key_poll(struct cfs_key_poll *poll, struct cfs_clock *clock, const char *path)
{
	if (cfs_clock_boot_ns(clock) < poll->valid_until_ns)
		return true;
	poll->clock = clock;
	if (!poll->reading)
		poll->reading = cfs_key_reading_start(clock, path, poll_done, poll);
	return false;
}

void cfs_key_poll_end(struct cfs_key_poll *poll)
{
	cfs_key_reading_cancel(poll->reading);
	explicit_bzero(poll, sizeof(*poll));
}
