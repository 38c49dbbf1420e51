// SPDX-License-Identifier: MIT
/*
 * restore_owner.c - whether the prefix's owner is still running; see restore_i.h.
 *
 * An idle leader writes nothing, so the age of its keys proves nothing. But it lists the fencing
 * tokens every 10 s, and deletes those of other clusters. A token that disappears therefore proves
 * that the owner runs, without comparing clocks.
 */
#include "server/offline/restore_i.h"

#include "base/boottime.h"
#include "server/s3/token.h"

#include <unistd.h>

#define WAIT_S 25u /* two of the leader's listings, and an election */

/* 0 if the key is still there at the end, -ENOENT as soon as it is gone, or another -errno. */
static int watch_key(struct cfs_restore *r, const struct cfs_s3_token *token)
{
	const uint64_t end_ns = cfs_boot_ns() + WAIT_S * CFS_NSEC_PER_SEC;
	int rc = 0;

	while (!rc && cfs_boot_ns() < end_ns) {
		uint8_t byte;
		struct cfs_bucket_req get = { .verb = CFS_BUCKET_GET,
					      .get = { .buf = &byte, .len = 1 } };

		sleep(1);
		cfs_s3_token_key(get.key, token);
		rc = cfs_s3_bucket_call(&r->bucket, &get);
	}
	return rc;
}

int cfs_restore_check_owner(struct cfs_restore *r)
{
	/* Not the new cluster's either, which then deletes it if this command cannot. */
	const struct cfs_s3_token token = { .cluster = ~cfs_s3_token_cluster(r->cluster) };
	char text[CFS_S3_OWNER_BYTES + 1];
	const struct iovec body = { text, CFS_S3_OWNER_BYTES };
	struct cfs_bucket_req put = { .verb = CFS_BUCKET_PUT,
				      .put = { .iov = &body, .iovcnt = 1 } };
	struct cfs_bucket_req delete = { .verb = CFS_BUCKET_DELETE };
	int rc;

	if (r->params->no_owner_check)
		return 0;
	cfs_console_print(r->params->console, CFS_CONSOLE_WAITING,
			  "checking for %u s that the old cluster has stopped", WAIT_S);
	cfs_s3_owner_text(text, r->cluster);
	cfs_s3_token_key(put.key, &token);
	if (cfs_s3_bucket_call(&r->bucket, &put))
		return restore_fail(r, "%s", r->bucket.why);
	rc = watch_key(r, &token);
	if (rc == -ENOENT)
		return restore_fail(
			r,
			"the cluster that owns the prefix is running, and would lose data; nothing "
			"was changed. For a drill, restore from a copy of the prefix; to replace that "
			"cluster, stop all its servers and repeat this command");
	if (rc)
		return restore_fail(r, "%s", r->bucket.why);
	cfs_s3_token_key(delete.key, &token);
	cfs_s3_bucket_call(&r->bucket, &delete);
	return 0;
}
