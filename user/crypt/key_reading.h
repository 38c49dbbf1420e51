/* SPDX-License-Identifier: MIT */
/*
 * key_reading.h - reads a key file without blocking the clock's thread. The file may be on a network
 * file system or a removable drive, which can hang. Such a reading fails after 5 s, and its thread
 * is left behind. While a process has 16 of those, further readings fail at once.
 */
#ifndef CFS_CRYPT_KEY_READING_H
#define CFS_CRYPT_KEY_READING_H

#include "base/clock.h"
#include "crypt/key_file.h"

struct cfs_key_reading;

/* As from cfs_key_file_read(). After a failure the ring is empty. */
struct cfs_key_result {
	int rc;
	char why[CFS_KEY_WHY_MAX];
	struct cfs_keyring ring;
};

/* On the clock's thread. The reading and @result end when it returns. */
typedef void cfs_key_read_fn(void *arg, const struct cfs_key_result *result);

/* NULL if it cannot begin; then @done is not called. */
struct cfs_key_reading *cfs_key_reading_start(struct cfs_clock *clock, const char *path,
					      cfs_key_read_fn *done, void *arg);
/* Afterwards `done` is not called. Accepts NULL. */
void cfs_key_reading_cancel(struct cfs_key_reading *reading);

/* A reading for a request that its client repeats. Starts zeroed. */
struct cfs_key_poll {
	struct cfs_clock *clock;
	struct cfs_key_reading *reading;
	uint64_t valid_until_ns; /* of the result, because the file may change */
	int rc;
	char why[CFS_KEY_WHY_MAX];
	struct cfs_cipher_key key; /* the current one */
};

/* False until `rc`, `why` and `key` are set. Then use them, and call cfs_key_poll_end(). */
bool cfs_key_poll(struct cfs_key_poll *poll, struct cfs_clock *clock, const char *path);
/* Cancels the reading, and wipes its result. */
void cfs_key_poll_end(struct cfs_key_poll *poll);

#endif
