// SPDX-License-Identifier: MIT
/* config_probe.c - see config_probe.h. */
#include "server/node/config_probe.h"

#include "s3/blocking.h"
#include "server/node/disks.h"
#include "server/node/twins.h"
#include "server/s3/crypt/bucket.h"
#include "server/s3/names.h"
#include "server/store/store.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>

#define RETRY_MS 2000u

int cfs_config_probe_targets(const struct cfs_config *c, char *why, size_t len)
{
	struct cfs_disks disks = { .count = 0 };
	bool doubtful = false, formatted = false;
	int rc;

	cfs_twins_configure((const char *const *)c->targets, CFS_NODE_TARGETS_MAX);
	for (unsigned i = 0; i < CFS_NODE_TARGETS_MAX; i++) {
		struct cfs_node_target target = { .path = c->targets[i] };

		if (!target.path)
			continue;
		rc = cfs_dev_open(NULL, target.path, CFS_DEV_F_READONLY, &target.dev);
		if (rc) {
			snprintf(why, len, "cannot open target %s: %s", target.path, strerror(-rc));
			doubtful = true;
			continue;
		}
		cfs_disks_add(&disks, &target);
		formatted |= !disks.items[disks.count - 1].error;
		cfs_dev_close(target.dev);
	}
	rc = cfs_disks_check(&disks, why, len);
	if (rc)
		return formatted ? rc : 1;
	rc = cfs_disks_check_readable(&disks, why, len);
	return rc == -EMEDIUMTYPE ? rc : rc || doubtful;
}

static int probe_conditional_put(struct cfs_bucket *bucket, char *why, size_t len)
{
	uint64_t nonce;
	const struct iovec body = { &nonce, sizeof(nonce) };
	struct cfs_bucket_req put = { .verb = CFS_BUCKET_PUT,
				      .put = { .iov = &body, .iovcnt = 1, .exclusive = true },
				      .retry_ms = RETRY_MS };
	struct cfs_bucket_req delete = { .verb = CFS_BUCKET_DELETE, .retry_ms = RETRY_MS };

	if (getrandom(&nonce, sizeof(nonce), 0) != sizeof(nonce)) {
		snprintf(why, len, "no random numbers: %s", strerror(errno));
		return -EIO;
	}
	snprintf(put.key, sizeof(put.key), "probe/%016" PRIx64, nonce);
	memcpy(delete.key, put.key, sizeof(delete.key));
	if (!cfs_bucket_call(bucket, &put))
		cfs_bucket_call(bucket, &put);
	cfs_bucket_call(bucket, &delete);
	if (put.rc == -EEXIST)
		return 0;
	snprintf(why, len, "a conditional PUT, which keeps two clusters off one prefix, fails: %s",
		 put.rc ? put.why : "the store ignores If-None-Match");
	return put.rc ? put.rc : -EOPNOTSUPP;
}

/* Leaves @cluster as it is if no target is formatted. */
static int find_cluster(const struct cfs_config *c, uint8_t cluster[16], char *why, size_t len)
{
	int failure = 0;

	for (unsigned i = 0; i < CFS_NODE_TARGETS_MAX; i++) {
		const int rc =
			c->targets[i] ? cfs_store_cluster_at(c->targets[i], cluster) : -ENOENT;

		if (!rc)
			return 0;
		if (rc == -ENOENT || rc == -EMEDIUMTYPE)
			continue;
		failure = rc;
		snprintf(why, len, "cannot tell whether the prefix is this cluster's: %s: %s",
			 c->targets[i], strerror(-rc));
	}
	return failure;
}

static int probe_owner(const struct cfs_config *c, struct cfs_bucket *bucket, char *why, size_t len)
{
	uint8_t text[CFS_S3_OWNER_BYTES], cluster[16] = { 0 };
	struct cfs_bucket_req get = { .verb = CFS_BUCKET_GET,
				      .key = CFS_S3_OWNER_KEY,
				      .get = { .buf = text, .len = sizeof(text) },
				      .retry_ms = RETRY_MS };
	char whose[CFS_BUCKET_WHY_MAX];
	int rc = cfs_bucket_call(bucket, &get);

	if (rc == -ENOENT)
		return 0;
	if (rc && rc != -ERANGE) {
		snprintf(why, len, "cannot read the owner of the prefix: %s", get.why);
		return -EIO; /* the credentials have just worked */
	}
	rc = find_cluster(c, cluster, why, len);
	if (rc || cfs_s3_owner_is(text, get.rc ? 0 : get.get.size, cluster, whose))
		return rc;
	snprintf(why, len, "%s: choose another prefix, or see claudefs s3 restore", whose);
	return -EEXIST;
}

/* Reports the source of the credentials, also as part of a denial, and any warning. */
static void describe_bucket(const struct cfs_config *c, const struct cfs_bucket *bucket, int rc,
			    char *source, char *why, size_t len)
{
	struct cfs_bucket_stat stat;

	bucket->ops->stat(bucket, &stat);
	if (source)
		snprintf(source, len, "%s", stat.credentials);
	if (!rc && stat.versioned && c->s3.policy.warn_of_versions)
		snprintf(why, len, "%s%s%s", stat.warning, stat.warning[0] ? "; " : "",
			 CFS_S3_TEXT_VERSIONED);
	else if (!rc)
		snprintf(why, len, "%s", stat.warning);
	else if (rc == -EACCES && !strstr(why, stat.credentials))
		snprintf(why + strlen(why), len - strlen(why), "; credentials from %s",
			 stat.credentials);
}

int cfs_config_probe_s3(const struct cfs_config *c, char *source, char *why, size_t len)
{
	struct cfs_bucket *bucket = NULL;
	struct cfs_s3_options options = c->s3.store;
	int rc;

	options.keys_policy = CFS_S3_KEYS_UNEXPIRED;
	rc = cfs_crypt_bucket_open(&options, c->key_file, false, why, len, &bucket);
	if (!rc)
		rc = cfs_s3_probe(bucket, why, len);
	if (!rc)
		rc = probe_conditional_put(bucket, why, len);
	if (!rc)
		rc = probe_owner(c, bucket, why, len);
	if (bucket)
		describe_bucket(c, bucket, rc, source, why, len);
	cfs_crypt_bucket_close(bucket);
	return rc;
}
