// SPDX-License-Identifier: MIT
/* frames.c - see frames.h. */
#include "crypt/frames.h"

#include "base/base.h"
#include "base/hex.h"

#include <claudefs/types.h>
#include <errno.h>
#include <gnutls/crypto.h>
#include <string.h>

#define NONCE_BYTES 12u
#define TAG_BYTES (CFS_FRAME_OVERHEAD - NONCE_BYTES)
#define ID_NAME "key id" /* no object's name has a space */
#define LAST_FRAME (1ULL << 63)

static int derive(const struct cfs_cipher_key *key, const char *name,
		  uint8_t ret_bytes[CFS_KEY_BYTES])
{
	const gnutls_datum_t secret = { (uint8_t *)key->secret, CFS_KEY_BYTES };
	const gnutls_datum_t info = { (uint8_t *)name, (unsigned)strlen(name) };

	return gnutls_hkdf_expand(GNUTLS_MAC_SHA256, &secret, &info, ret_bytes, CFS_KEY_BYTES);
}

int cfs_cipher_key_set_id(struct cfs_cipher_key *key)
{
	uint8_t digest[CFS_KEY_BYTES];

	if (derive(key, ID_NAME, digest))
		return -EIO;
	cfs_hex_encode(digest, CFS_KEY_ID_CHARS / 2, key->id);
	return 0;
}

int cfs_cipher_key_generate(struct cfs_cipher_key *ret_key)
{
	if (gnutls_rnd(GNUTLS_RND_KEY, ret_key->secret, CFS_KEY_BYTES))
		return -EIO;
	return cfs_cipher_key_set_id(ret_key);
}

uint64_t cfs_frames_stored_bytes(uint64_t plain_bytes)
{
	const uint64_t frames = (plain_bytes + CFS_FRAME_PAYLOAD - 1) / CFS_FRAME_PAYLOAD;

	return plain_bytes + frames * CFS_FRAME_OVERHEAD;
}

uint64_t cfs_frames_plain_bytes(uint64_t stored_bytes)
{
	const uint64_t rest = stored_bytes % CFS_FRAME_BYTES;

	return stored_bytes / CFS_FRAME_BYTES * CFS_FRAME_PAYLOAD +
	       (rest > CFS_FRAME_OVERHEAD ? rest - CFS_FRAME_OVERHEAD : 0);
}

static int open_cipher(const struct cfs_frames *range, gnutls_aead_cipher_hd_t *ret_cipher)
{
	uint8_t subkey[CFS_KEY_BYTES];
	int code = derive(range->key, range->name, subkey);

	CFS_ASSERT(range->offset + range->len <= range->object_bytes);
	if (!code)
		code = gnutls_aead_cipher_init(ret_cipher, GNUTLS_CIPHER_AES_256_GCM,
					       &(gnutls_datum_t){ subkey, sizeof(subkey) });
	explicit_bzero(subkey, sizeof(subkey));
	return code;
}

struct frame {
	size_t payload;
	cfs_le64 position; /* the associated data */
};

static struct frame frame_at(const struct cfs_frames *range, uint64_t offset)
{
	const uint64_t index = offset / CFS_FRAME_PAYLOAD;
	const uint64_t left = range->object_bytes - index * CFS_FRAME_PAYLOAD;

	if (left > CFS_FRAME_PAYLOAD)
		return (struct frame){ CFS_FRAME_PAYLOAD, cfs_cpu_to_le64(index) };
	return (struct frame){ left, cfs_cpu_to_le64(index | LAST_FRAME) };
}

int cfs_frames_encrypt(const struct cfs_frames *range, const uint8_t *plain, uint8_t *ret_stored)
{
	size_t count = (range->len + CFS_FRAME_PAYLOAD - 1) / CFS_FRAME_PAYLOAD;
	uint8_t payload[CFS_FRAME_PAYLOAD];
	gnutls_aead_cipher_hd_t cipher;
	int code = 0;

	CFS_ASSERT(range->offset % CFS_FRAME_PAYLOAD == 0);
	if (open_cipher(range, &cipher))
		return -EIO;
	/* From the end, so that a frame overwrites only plaintext that has been used. */
	while (!code && count-- > 0) {
		const size_t start = count * CFS_FRAME_PAYLOAD;
		const struct frame frame = frame_at(range, range->offset + start);
		uint8_t *nonce = ret_stored + count * CFS_FRAME_BYTES;
		size_t len = frame.payload + TAG_BYTES;

		CFS_ASSERT(start + frame.payload <= range->len);
		memcpy(payload, plain + start, frame.payload);
		code = gnutls_rnd(GNUTLS_RND_NONCE, nonce, NONCE_BYTES);
		if (!code)
			code = gnutls_aead_cipher_encrypt(cipher, nonce, NONCE_BYTES,
							  &frame.position, sizeof(frame.position),
							  TAG_BYTES, payload, frame.payload,
							  nonce + NONCE_BYTES, &len);
	}
	gnutls_aead_cipher_deinit(cipher);
	return code ? -EIO : 0;
}

int cfs_frames_decrypt(const struct cfs_frames *range, const uint8_t *stored, uint8_t *ret_plain)
{
	uint8_t payload[CFS_FRAME_PAYLOAD];
	gnutls_aead_cipher_hd_t cipher;
	int code = 0, rejected = 0;

	if (open_cipher(range, &cipher))
		return -EIO;
	for (size_t done = 0; !code && done < range->len;) {
		const struct frame frame = frame_at(range, range->offset + done);
		const size_t skip = (range->offset + done) % CFS_FRAME_PAYLOAD;
		const size_t wanted = cfs_min(frame.payload - skip, range->len - done);
		size_t len = frame.payload;

		code = gnutls_aead_cipher_decrypt(cipher, stored, NONCE_BYTES, &frame.position,
						  sizeof(frame.position), TAG_BYTES,
						  stored + NONCE_BYTES, frame.payload + TAG_BYTES,
						  payload, &len);
		if (code == GNUTLS_E_DECRYPTION_FAILED) {
			rejected++;
			code = gnutls_rnd(GNUTLS_RND_NONCE, ret_plain + done, wanted);
		} else if (!code) {
			memcpy(ret_plain + done, payload + skip, wanted);
		}
		stored += frame.payload + CFS_FRAME_OVERHEAD;
		done += wanted;
	}
	gnutls_aead_cipher_deinit(cipher);
	return code ? -EIO : rejected;
}
