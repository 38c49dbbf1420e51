/* SPDX-License-Identifier: MIT */
/*
 * credentials.h - the current access keys. The thread "cfs-s3-auth" refreshes them from their
 * source (auth/source.h). Only open and close block; the rest may be called from any thread.
 */
#ifndef CFS_S3_CREDENTIALS_H
#define CFS_S3_CREDENTIALS_H

#include "s3/auth/keys.h"
#include "s3/options.h"

struct cfs_s3_credentials;

/*
 * Chooses the source. Waits for keys only from instance metadata, whose absence means that nothing
 * is configured, except with CFS_S3_KEYS_MAY_BE_LATE. Returns 0, or -errno with one line in @err,
 * which never quotes a secret.
 */
int cfs_s3_credentials_open(const struct cfs_s3_options *options,
			    struct cfs_s3_credentials **ret_creds, char *err, size_t errlen);
/* Cancels a running refresh. NULL is fine. */
void cfs_s3_credentials_close(struct cfs_s3_credentials *c);

/* Updates the caller's copy of that @generation. Returns the current one; 0: no keys yet. */
uint64_t cfs_s3_credentials_update(struct cfs_s3_credentials *c, uint64_t generation,
				   struct cfs_s3_keys *keys);

/*
 * Asks for a successor to @generation, which the store has refused, or for the first keys.
 * Returns a ticket, which is pending while that refresh is worth waiting for.
 */
uint64_t cfs_s3_credentials_renew(struct cfs_s3_credentials *c, uint64_t generation);
bool cfs_s3_credentials_pending(struct cfs_s3_credentials *c, uint64_t ticket);

/* Whether the last refresh from a service or command failed. If so, @why names it and the cause. */
bool cfs_s3_credentials_outage(struct cfs_s3_credentials *c, char why[CFS_AWS_WHY_MAX]);

/* Both are printable text. The warning is empty if all is well. */
const char *cfs_s3_credentials_source(const struct cfs_s3_credentials *c);
void cfs_s3_credentials_warning(struct cfs_s3_credentials *c, char *warning, size_t len);

/* When to refresh keys that expire in @left_s, which is positive. */
uint64_t cfs_s3_refresh_delay_ms(int64_t left_s);

#endif
