/* SPDX-License-Identifier: MIT */
/*
 * key_file.h - the administrator's keys, one on each line. The first one encrypts. The others are
 * from before a key change, and only decrypt. No message contains any part of the file.
 */
#ifndef CFS_CRYPT_KEY_FILE_H
#define CFS_CRYPT_KEY_FILE_H

#include "crypt/frames.h"

#include <stdbool.h>

#define CFS_KEY_PREFIX "claudefs-key-"
#define CFS_KEYS_MAX 256u
#define CFS_KEY_WHY_MAX 200u

struct cfs_keyring {
	unsigned count;
	bool exposed; /* every user has access to the file */
	struct cfs_cipher_key keys[CFS_KEYS_MAX];
};

void cfs_keyring_wipe(struct cfs_keyring *ring);
#define CFS_KEYRING_WIPED __attribute__((cleanup(cfs_keyring_wipe)))

/* NULL if the ring lacks it. @id need not be terminated. */
const struct cfs_cipher_key *cfs_keyring_find(const struct cfs_keyring *ring, const char *id);

/* Appends the file's keys that @ring lacks. Return: 0, or -errno with one line of ASCII in @why. */
int cfs_key_file_read(const char *path, struct cfs_keyring *ring, char why[CFS_KEY_WHY_MAX]);
/* Atomic and durable. A replaced file keeps its owner and mode. Return: 0, -EEXIST or -errno. */
int cfs_key_file_write(const char *path, const struct cfs_keyring *ring, bool replace);

#endif
