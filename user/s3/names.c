// SPDX-License-Identifier: MIT
/* names.c - see names.h. */
#include "s3/names.h"

#include <string.h>

bool cfs_s3_name_valid(const char *text, size_t size, const char *punctuation)
{
	const size_t len = strnlen(text, size);

	for (size_t i = 0; i < len; i++) {
		const char c = text[i];

		if (!(c >= 'a' && c <= 'z') && !(c >= 'A' && c <= 'Z') && !(c >= '0' && c <= '9') &&
		    !strchr(punctuation, c))
			return false;
	}
	return len && len < size;
}

bool cfs_s3_key_valid(const char *key, size_t size)
{
	if (!cfs_s3_name_valid(key, size, "-._/"))
		return false;
	for (;;) {
		const size_t len = strcspn(key, "/");

		if (len <= 2 && strspn(key, ".") == len)
			return false;
		if (!key[len])
			return true;
		key += len + 1;
	}
}
