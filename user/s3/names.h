/* SPDX-License-Identifier: MIT */
/* names.h - the names that are sent to a store. None of them needs escaping in a URL's path. */
#ifndef CFS_S3_NAMES_H
#define CFS_S3_NAMES_H

#include <stdbool.h>
#include <stddef.h>

/* True if @text has 1 to @size - 1 characters, each a letter, a digit or one of @punctuation. */
bool cfs_s3_name_valid(const char *text, size_t size, const char *punctuation);

/* A name with "-._/" in which no component is empty, "." or "..": proxies rewrite such paths. */
bool cfs_s3_key_valid(const char *key, size_t size);

#endif
