// SPDX-License-Identifier: MIT
/* token.c - the text of a token; see token.h. */
#include "tls/token.h"

#include <claudefs/types.h>
#include <string.h>

#include "base/crc32c.h"
#include "tls/tls_i.h"

struct encoded {
	cfs_le32 expires;
	uint8_t secret[CFS_TOKEN_SECRET_BYTES], pin[CFS_TOKEN_PIN_BYTES];
	cfs_le32 crc; /* of what precedes it, seeded with the role: it detects typing errors */
};

static cfs_le32 checksum(const struct encoded *encoded, enum cfs_cert_role role)
{
	return cfs_cpu_to_le32(cfs_crc32c(role, encoded, offsetof(struct encoded, crc)));
}

void cfs_token_format(const struct cfs_token *token, char ret_text[CFS_TOKEN_TEXT_BYTES])
{
	struct encoded encoded = { .expires = cfs_cpu_to_le32((uint32_t)token->expires) };
	char hex[2 * sizeof(encoded) + 1];

	memcpy(encoded.secret, token->secret, sizeof(encoded.secret));
	memcpy(encoded.pin, token->pin, sizeof(encoded.pin));
	encoded.crc = checksum(&encoded, token->role);
	cfs_hex_encode(&encoded, sizeof(encoded), hex);
	snprintf(ret_text, CFS_TOKEN_TEXT_BYTES, "%.6s-%s", cfs_cert_role_name(token->role), hex);
}

bool cfs_token_parse(const char *text, struct cfs_token *ret_token)
{
	const char *dash = strchr(text, '-');
	struct encoded encoded;
	enum cfs_cert_role role;
	char name[8];

	if (!dash || !cfs_hex_decode(dash + 1, sizeof(encoded), &encoded))
		return false;
	snprintf(name, sizeof(name), "%.*s", (int)(dash - text), text);
	role = cfs_cert_role_parse(name);
	if (role == CFS_CERT_NONE || encoded.crc != checksum(&encoded, role))
		return false;
	*ret_token =
		(struct cfs_token){ .role = role, .expires = cfs_le32_to_cpu(encoded.expires) };
	memcpy(ret_token->secret, encoded.secret, sizeof(encoded.secret));
	memcpy(ret_token->pin, encoded.pin, sizeof(encoded.pin));
	return true;
}
