// SPDX-License-Identifier: MIT
/* claim.c - see claim.h. */
#include "tools/claudefs/volume/claim.h"

#include <stdio.h>
#include <string.h>
#include <sys/xattr.h>

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyz0123456789-."

struct volume_claim volume_claim_parse(const char *value, size_t size)
{
	const struct volume_claim none = { "" };
	struct volume_claim claim = none;
	size_t slash;

	if (size >= sizeof(claim.text))
		return none;
	memcpy(claim.text, value, size);
	slash = strspn(claim.text, NAME_CHARACTERS);
	if (!slash || slash + 1 >= size || claim.text[slash] != '/')
		return none;
	return slash + 1 + strspn(claim.text + slash + 1, NAME_CHARACTERS) == size ? claim : none;
}

struct volume_claim volume_claim_read(const char *path)
{
	char value[sizeof(struct volume_claim)];
	const ssize_t size = getxattr(path, VOLUME_CLAIM_ATTRIBUTE, value, sizeof(value));

	return volume_claim_parse(size > 0 ? value : "", size > 0 ? (size_t)size : 0);
}

char *volume_claim_label(const char *path, const struct volume_claim *claim)
{
	char *label;

	if (!claim->text[0])
		return strdup(path);
	return asprintf(&label, "%s (claim %s)", path, claim->text) < 0 ? NULL : label;
}
