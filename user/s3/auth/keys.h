/* SPDX-License-Identifier: MIT */
/* keys.h - access keys, and the handling of other text that may hold secrets. */
#ifndef CFS_S3_AUTH_KEYS_H
#define CFS_S3_AUTH_KEYS_H

#include "base/base.h"

#include <stdbool.h>

#define CFS_AWS_WHY_MAX 400u /* the size of each @why in this directory; none quotes a secret */
#define CFS_AWS_UNUSABLE "is too long or has a space, control or non-ASCII character"

enum cfs_aws_key { CFS_AWS_ACCESS_KEY, CFS_AWS_SECRET, CFS_AWS_TOKEN, CFS_AWS_KEYS };

/* Padded with zeros, so that memcmp() compares them. */
struct cfs_s3_keys {
	char access_key[256];
	char secret[256];
	char token[8192]; /* may be empty */
	int64_t expires_s; /* Unix time; 0: unknown */
};

/* False if @value is too long or is not visible ASCII: keys go into HTTP headers. */
bool cfs_aws_key_set(struct cfs_s3_keys *keys, enum cfs_aws_key key, const char *value);

/* Formats one line of printable text. Returns @rc. */
int cfs_aws_fail(char *why, int rc, const char *format, ...) CFS_PRINTF(3, 4);

/* Reads less than @size bytes and appends a NUL. Returns the length, or -errno with @why. */
int cfs_aws_read_file(const char *path, char *text, size_t size, char *why);

bool cfs_aws_is_quoted(const char *value);

/* Removes white space from both ends, in place. */
char *cfs_aws_trim(char *text);

#endif
