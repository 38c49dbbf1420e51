// SPDX-License-Identifier: MIT
/* lane: gate,long */
/*
 * Fuzzes the reading of a certificate's subject. Each line of the input is an organizational unit.
 * An identity with a role must have every restriction that a line asks for.
 */
#include <string.h>

#include "tls/tls_i.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool starts_with(const uint8_t *line, size_t len, const char *text)
{
	return len >= strlen(text) && !memcmp(line, text, strlen(text));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	bool read_only = false, root_squash = false, confined = false;
	struct cfs_identity who;
	gnutls_x509_crt_t crt;

	CFS_ASSERT(!gnutls_x509_crt_init(&crt));
	for (size_t at = 0, len; at < size; at += len + 1) {
		const uint8_t *line = data + at, *end = memchr(line, '\n', size - at);

		len = end ? (size_t)(end - line) : size - at;
		if (!len ||
		    gnutls_x509_crt_set_dn_by_oid(crt, GNUTLS_OID_X520_ORGANIZATIONAL_UNIT_NAME, 0,
						  line, (unsigned)len))
			continue;
		read_only |= starts_with(line, len, "claudefs-read-only");
		root_squash |= starts_with(line, len, "claudefs-root-squash");
		confined |= starts_with(line, len, "claudefs-dir:");
	}
	who = cfs_cert_identity(crt);
	gnutls_x509_crt_deinit(crt);
	if (!who.role)
		return 0;
	CFS_ASSERT(who.rights.read_only >= read_only && who.rights.root_squash >= root_squash);
	CFS_ASSERT(!confined || cfs_rights_dir_valid(who.rights.dir));
	CFS_ASSERT(who.role == CFS_CERT_CLIENT || !cfs_rights_restrict(&who.rights));
	return 0;
}
