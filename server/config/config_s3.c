// SPDX-License-Identifier: MIT
/* config_s3.c - see config_s3.h. */
#include "server/config/config_s3.h"

#include "server/config/config_value.h"
#include "server/s3/blob.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define DAY 86400ULL

static const char *set_mode(struct cfs_s3_policy *policy, const char *value)
{
	for (enum cfs_s3_mode mode = CFS_S3_CACHE; mode <= CFS_S3_TIERED; mode++)
		if (strcasecmp(value, cfs_s3_mode_name(mode)) == 0) {
			policy->mode = mode;
			return NULL;
		}
	return "it must be cache or tiered";
}

const char *cfs_config_s3_set(struct cfs_config_s3 *s3, const char *key, const char *value)
{
	struct cfs_s3_policy *p = &s3->policy;
	const struct {
		const char *key;
		uint64_t *value, min, max;
		bool is_size;
	} numbers[] = {
		{ "upload_seconds", &p->upload_seconds, 0, DAY, false },
		{ "cold_seconds", &p->cold_seconds, 1, 3650 * DAY, false },
		{ "checkpoint_seconds", &p->checkpoint_seconds, 1, 30 * DAY, false },
		{ "high_percent", &p->high_percent, 2, 95, false },
		{ "low_percent", &p->low_percent, 1, 94, false },
		{ "blob_size", &p->blob_bytes, CFS_OBJECT_MAX, CFS_BLOB_PAYLOAD_MAX, true },
		{ "buffer_size", &p->buffer_bytes, CFS_S3_SPARE_BYTES_MIN, 64 * CFS_GIB, true },
	};
	int rc;

	if (!s3->enabled)
		*p = CFS_S3_POLICY_DEFAULTS;
	s3->enabled = true;
	if (strcmp(key, "mode") == 0)
		return set_mode(p, value);
	if (strcmp(key, "key_file") == 0)
		return "it belongs in [server], because it also encrypts metadata backups";
	if (strcmp(key, "versioned") == 0)
		return cfs_config_switch(&p->warn_of_versions, value);
	for (size_t i = 0; i < CFS_ARRAY_SIZE(numbers); i++)
		if (strcmp(key, numbers[i].key) == 0)
			return cfs_config_number(numbers[i].value, value, numbers[i].min,
						 numbers[i].max, numbers[i].is_size);
	rc = cfs_s3_options_set(&s3->store, key, value, s3->why, sizeof(s3->why));
	if (rc == -ENOENT)
		return "unknown key; credentials belong in the AWS_* variables or in credentials_file";
	return rc ? s3->why : NULL;
}

int cfs_config_s3_check(struct cfs_config_s3 *s3, char *errbuf, size_t errlen)
{
	struct cfs_s3_policy *p = &s3->policy;

	if (!s3->enabled)
		return 0;
	p->uploads_max = cfs_max(p->uploads_max, s3->store.connections / 2);
	if (cfs_s3_options_check(&s3->store, s3->why, sizeof(s3->why)))
		snprintf(errbuf, errlen, "[s3] %s", s3->why);
	else if (p->low_percent >= p->high_percent)
		snprintf(errbuf, errlen,
			 "[s3] low_percent (%" PRIu64 ") must be below high_percent (%" PRIu64 ")",
			 p->low_percent, p->high_percent);
	else if (p->buffer_bytes < p->blob_bytes + CFS_S3_SPARE_BYTES_MIN)
		snprintf(errbuf, errlen, "[s3] buffer_size must be at least blob_size plus %lluM",
			 CFS_S3_SPARE_BYTES_MIN / CFS_MIB);
	else
		return 0;
	return -EINVAL;
}
