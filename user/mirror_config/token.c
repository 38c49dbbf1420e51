// SPDX-License-Identifier: MIT
/* token.c - see token.h. */
#include "mirror_config/token.h"

#include "base/crc32c.h"
#include "base/hex.h"

#include <ctype.h>
#include <endian.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum {
	ID_AT = sizeof(CFS_MIRROR_TOKEN_PREFIX) - 1 + 2 * sizeof(uint32_t),
	SECRET_AT = ID_AT + 2 * sizeof(uint64_t),
	ADDRESSES_AT = SECRET_AT + 2 * CFS_MIRROR_SECRET_BYTES + 1,
};

void cfs_mirror_token_format(uint64_t id, const struct cfs_mirror_config *config,
			     char ret_text[CFS_MIRROR_TOKEN_SIZE])
{
	char secret[2 * CFS_MIRROR_SECRET_BYTES + 1], addresses[CFS_MIRROR_ADDRESSES_SIZE];
	char body[CFS_MIRROR_TOKEN_SIZE - ID_AT];

	cfs_hex_encode(config->secret, sizeof(config->secret), secret);
	cfs_mirror_config_format_addresses(config, addresses);
	snprintf(body, sizeof(body), "%016" PRIx64 "%s@%s", id, secret, addresses);
	snprintf(ret_text, CFS_MIRROR_TOKEN_SIZE, CFS_MIRROR_TOKEN_PREFIX "%08" PRIx32 "%s",
		 cfs_crc32c(0, body, strlen(body)), body);
}

static bool decode_field(const char *text, size_t len, void *ret_bytes)
{
	char field[2 * CFS_MIRROR_SECRET_BYTES + 1] = "";

	memcpy(field, text, 2 * len);
	return cfs_hex_decode(field, len, ret_bytes);
}

int cfs_mirror_token_parse(const char *text, size_t len, uint64_t *ret_id,
			   struct cfs_mirror_config *ret_config)
{
	char given[CFS_MIRROR_TOKEN_SIZE] = "", expected[CFS_MIRROR_TOKEN_SIZE];
	struct cfs_mirror_config config = { .local = false };
	uint64_t id;

	for (; len && isspace((unsigned char)*text); len--)
		text++;
	while (len && isspace((unsigned char)text[len - 1]))
		len--;
	if (len <= ADDRESSES_AT || len >= sizeof(given) || memchr(text, '\0', len))
		return -EINVAL;
	memcpy(given, text, len);
	if (!decode_field(given + ID_AT, sizeof(id), &id) || !id ||
	    !decode_field(given + SECRET_AT, sizeof(config.secret), config.secret) ||
	    cfs_mirror_config_set_addresses(&config, given + ADDRESSES_AT))
		return -EINVAL;
	cfs_mirror_token_format(be64toh(id), &config, expected);
	if (strcmp(given, expected) != 0)
		return -EINVAL;
	*ret_id = be64toh(id);
	*ret_config = config;
	return 0;
}
