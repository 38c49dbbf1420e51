// SPDX-License-Identifier: MIT
/* hex.c - see hex.h. */
#include "base/hex.h"

#include "base/base.h"

#include <gnutls/gnutls.h>
#include <string.h>

void cfs_hex_encode(const void *bytes, size_t len, char *ret_text)
{
	const gnutls_datum_t raw = { (unsigned char *)bytes, (unsigned)len };
	size_t size = 2 * len + 1;
	const int code = gnutls_hex_encode(&raw, ret_text, &size);

	CFS_ASSERT(!code);
}

bool cfs_hex_decode(const char *text, size_t len, void *ret_bytes)
{
	const gnutls_datum_t hex = { (unsigned char *)text, (unsigned)(2 * len) };

	return strlen(text) == 2 * len && !gnutls_hex_decode(&hex, ret_bytes, &len);
}
