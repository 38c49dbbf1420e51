// SPDX-License-Identifier: MIT
/* digest.c - see digest.h. */
#include "s3/digest.h"

#include <gnutls/crypto.h>
#include <stdio.h>

#include "base/base.h"
#include "base/hex.h"

#define STEP_BYTES CFS_MIB /* between checks of `stop` */

static bool hash_body(gnutls_digest_algorithm_t algorithm, const struct iovec *iov, unsigned parts,
		      const atomic_bool *stop, uint8_t *ret_hash)
{
	gnutls_hash_hd_t hash;
	bool ok = true;

	if (gnutls_hash_init(&hash, algorithm))
		return false;
	for (unsigned i = 0; i < parts; i++) {
		const struct iovec *part = &iov[i];

		for (size_t at = 0; at < part->iov_len && ok; at += STEP_BYTES)
			ok = !*stop && !gnutls_hash(hash, (const uint8_t *)part->iov_base + at,
						    cfs_min(part->iov_len - at, STEP_BYTES));
	}
	gnutls_hash_deinit(hash, ret_hash);
	return ok;
}

static bool set_checksum(struct cfs_s3_digest *digest, gnutls_datum_t hash)
{
	gnutls_datum_t text;

	if (gnutls_base64_encode2(&hash, &text))
		return false;
	snprintf(digest->checksum, sizeof(digest->checksum), "%.*s", (int)text.size, text.data);
	gnutls_free(text.data);
	return true;
}

void cfs_s3_digest_compute(struct cfs_s3_digest *digest, const struct iovec *iov, unsigned iovcnt,
			   const atomic_bool *stop)
{
	uint8_t sha256[32], md5[16];
	bool ok = hash_body(GNUTLS_DIG_SHA256, iov, iovcnt, stop, sha256);

	*digest = (struct cfs_s3_digest){ .kind = digest->kind };
	if (ok && digest->kind == CFS_S3_CHECKSUM_SHA256)
		ok = set_checksum(digest, (gnutls_datum_t){ sha256, sizeof(sha256) });
	if (ok && digest->kind == CFS_S3_CHECKSUM_MD5)
		ok = hash_body(GNUTLS_DIG_MD5, iov, iovcnt, stop, md5) &&
		     set_checksum(digest, (gnutls_datum_t){ md5, sizeof(md5) });
	if (ok)
		cfs_hex_encode(sha256, sizeof(sha256), digest->sha256);
}
