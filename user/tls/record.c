// SPDX-License-Identifier: MIT
/* record.c - see record.h. */
#include "tls/record.h"

#include <string.h>

/* HKDF-Expand-Label with an empty context. */
static int expand(struct cfs_record_key *k, const char *label, uint8_t *out, size_t len)
{
	uint8_t info[32] = { 0, (uint8_t)len, (uint8_t)strlen(label) };
	const gnutls_datum_t secret = { k->secret, k->secret_len };

	memcpy(info + 3, label, info[2]);
	return gnutls_hkdf_expand(k->hash, &secret, &(gnutls_datum_t){ info, info[2] + 4u }, out,
				  len);
}

int cfs_record_key_start(struct cfs_record_key *k, gnutls_cipher_algorithm_t cipher,
			 gnutls_mac_algorithm_t hash)
{
	const gnutls_datum_t key = { k->key, (unsigned)gnutls_cipher_get_key_size(cipher) };
	int code;

	if (!k->secret_len || key.size > sizeof(k->key) ||
	    gnutls_cipher_get_tag_size(cipher) != CFS_RECORD_TAG)
		return GNUTLS_E_INTERNAL_ERROR;
	if (k->aead)
		gnutls_aead_cipher_deinit(k->aead);
	k->aead = NULL;
	k->cipher = cipher;
	k->hash = hash;
	k->seq = 0;
	code = expand(k, "tls13 key", k->key, key.size);
	if (!code)
		code = expand(k, "tls13 iv", k->iv, sizeof(k->iv));
	return code ? code : gnutls_aead_cipher_init(&k->aead, cipher, &key);
}

int cfs_record_key_update(struct cfs_record_key *k)
{
	uint8_t next[sizeof(k->secret)] = { 0 };
	const int code = expand(k, "tls13 traffic upd", next, k->secret_len);

	memcpy(k->secret, next, sizeof(next));
	explicit_bzero(next, sizeof(next));
	return code ? code : cfs_record_key_start(k, k->cipher, k->hash);
}

void cfs_record_key_wipe(struct cfs_record_key *k)
{
	if (k->aead)
		gnutls_aead_cipher_deinit(k->aead);
	explicit_bzero(k, sizeof(*k));
}

/* Consumes a sequence number, so that no nonce is used twice even after a failure. */
static void next_nonce(struct cfs_record_key *k, uint8_t *nonce)
{
	memcpy(nonce, k->iv, sizeof(k->iv));
	for (unsigned i = 0; i < sizeof(k->seq); i++)
		nonce[sizeof(k->iv) - 1 - i] ^= (uint8_t)(k->seq >> 8 * i);
	k->seq++;
}

int cfs_record_seal(struct cfs_record_key *k, enum cfs_record_type type, const struct iovec *parts,
		    size_t from, size_t bytes, uint8_t *wire)
{
	size_t len = bytes + 1 + CFS_RECORD_TAG;
	uint8_t nonce[sizeof(k->iv)], inner_type = (uint8_t)type;
	giovec_t content[CFS_TLS_PARTS_MAX + 1];
	unsigned n = 0;

	if (!k->aead)
		return GNUTLS_E_INTERNAL_ERROR;
	for (; from >= parts->iov_len; parts++)
		from -= parts->iov_len;
	for (; bytes; parts++, from = 0) {
		CFS_ASSERT(n < CFS_TLS_PARTS_MAX);
		content[n] = (giovec_t){ (uint8_t *)parts->iov_base + from,
					 cfs_min(parts->iov_len - from, bytes) };
		bytes -= content[n++].iov_len;
	}
	content[n++] = (giovec_t){ &inner_type, 1 };
	wire[0] = CFS_RECORD_DATA;
	wire[1] = wire[2] = 3;
	wire[3] = (uint8_t)(len >> 8);
	wire[4] = (uint8_t)len;
	next_nonce(k, nonce);
	return gnutls_aead_cipher_encryptv(k->aead, nonce, sizeof(nonce),
					   &(giovec_t){ wire, CFS_RECORD_HEADER }, 1,
					   CFS_RECORD_TAG, content, (int)n,
					   wire + CFS_RECORD_HEADER, &len);
}

size_t cfs_record_size(const uint8_t header[CFS_RECORD_HEADER])
{
	const size_t size = CFS_RECORD_HEADER + ((size_t)header[3] << 8 | header[4]);

	if (header[0] != CFS_RECORD_DATA || size < CFS_RECORD_OVERHEAD ||
	    size > CFS_RECORD_WIRE_MAX)
		return 0;
	return size;
}

ssize_t cfs_record_open(struct cfs_record_key *k, const uint8_t *record, size_t size,
			uint8_t *plain, uint8_t *ret_type)
{
	size_t len = cfs_record_room(size);
	uint8_t nonce[sizeof(k->iv)];

	next_nonce(k, nonce);
	if (gnutls_aead_cipher_decrypt(k->aead, nonce, sizeof(nonce), record, CFS_RECORD_HEADER,
				       CFS_RECORD_TAG, record + CFS_RECORD_HEADER,
				       size - CFS_RECORD_HEADER, plain, &len)) {
		memset(plain, 0, cfs_record_room(size)); /* it may be the receiver's own buffer */
		return GNUTLS_E_DECRYPTION_FAILED;
	}
	while (len && !plain[len - 1]) /* padding */
		len--;
	if (!len)
		return GNUTLS_E_UNEXPECTED_PACKET;
	*ret_type = plain[len - 1];
	return (ssize_t)len - 1;
}
