/* SPDX-License-Identifier: MIT */
/*
 * data_key.h - finds out whether a prefix is encrypted, and unwraps its data key. On a server it
 * also creates that key, and replaces a lost copy. Everything runs on the thread of one clock.
 */
#ifndef CFS_SERVER_S3_CRYPT_DATA_KEY_H
#define CFS_SERVER_S3_CRYPT_DATA_KEY_H

#include "crypt/envelope.h"
#include "crypt/key_reading.h"
#include "server/s3/crypt/bucket.h"
#include "server/s3/names.h"

#include <stdatomic.h>

#define CFS_DATA_KEY_PREFIX "data-key/" /* and the number of the copy */
#define CFS_DATA_KEY_COPIES 2u

/* In an encrypted prefix, `owner` has a second line: this, and the id of the data key. */
#define CFS_OWNER_MARK "encrypted "
#define CFS_MARKED_OWNER_BYTES (CFS_S3_OWNER_BYTES + sizeof(CFS_OWNER_MARK) + CFS_KEY_ID_CHARS)
/* Whether a GET of `owner` has found that line, with @id unless that is NULL. */
bool cfs_owner_is_marked(const struct cfs_bucket_req *get, const char *id);

enum cfs_prefix_state {
	CFS_PREFIX_LOCKED, /* it cannot be used; see `failure` */
	CFS_PREFIX_UNCLAIMED, /* nothing is encrypted yet, and nothing rules that out */
	CFS_PREFIX_PLAIN,
	CFS_PREFIX_UNLOCKED,
};

struct cfs_key_call {
	struct cfs_bucket_req req;
	struct cfs_data_key *parent;
	struct cfs_envelope envelope; /* that was read */
};

/* The caller zeroes it, and sets the first two members. */
struct cfs_data_key {
	struct cfs_crypt_params p;
	void (*checked)(struct cfs_data_key *k);

	enum cfs_prefix_state state;
	struct cfs_cipher_key key; /* while it is unlocked */
	struct cfs_envelope envelope; /* of `key`, or of the key that is being created */
	struct cfs_bucket_req failure; /* only its results; rc is 0 if the last check succeeded */
	char warning[CFS_KEY_WHY_MAX];
	atomic_bool closing; /* any thread sets it: the store takes no more requests */
	struct cfs_key_reading *reading; /* or NULL; the caller cancels it at the end */

	/* private */
	bool claiming;
	const struct cfs_envelope *offered;
	uint32_t retry_ms;
	unsigned pending, writes, listings;
	void (*next)(struct cfs_data_key *k);
	struct cfs_key_call owner, copies[CFS_DATA_KEY_COPIES], other;
	uint8_t owner_text[CFS_MARKED_OWNER_BYTES];
	struct iovec body;
	struct cfs_bucket_entry entry;
};

/*
 * Ends with checked(); one runs at a time. With @claiming, a prefix without a data key gets one:
 * @offered, or if that is NULL a new one. @offered also replaces the loss of both its copies.
 */
void cfs_data_key_check(struct cfs_data_key *k, bool claiming, const struct cfs_envelope *offered,
			uint32_t retry_ms);

#endif
