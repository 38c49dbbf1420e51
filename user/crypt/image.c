// SPDX-License-Identifier: MIT
/* image.c - see image.h. */
#include "crypt/image.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define HEAD_BYTES CFS_FRAME_BYTES

int cfs_image_cipher_create(const char *key_file, uint64_t plain_bytes, char why[CFS_KEY_WHY_MAX],
			    struct cfs_image_cipher *ret_cipher)
{
	struct cfs_keyring ring CFS_KEYRING_WIPED = { 0 };
	const int rc = cfs_key_file_read(key_file, &ring, why);

	return rc ?: cfs_image_cipher_of_key(ring.keys, plain_bytes, why, ret_cipher);
}

int cfs_image_cipher_of_key(const struct cfs_cipher_key *key, uint64_t plain_bytes,
			    char why[CFS_KEY_WHY_MAX], struct cfs_image_cipher *ret_cipher)
{
	if (cfs_cipher_key_generate(&ret_cipher->key) ||
	    cfs_envelope_wrap(key, &ret_cipher->key, &ret_cipher->envelope)) {
		snprintf(why, CFS_KEY_WHY_MAX, "GnuTLS cannot create a data key");
		return -EIO;
	}
	ret_cipher->stored_bytes = HEAD_BYTES + cfs_frames_stored_bytes(plain_bytes);
	return 0;
}

int cfs_image_cipher_open(struct cfs_image_cipher *cipher, const char *key_file,
			  const uint8_t *first_piece, uint64_t stored_bytes,
			  char why[CFS_KEY_WHY_MAX])
{
	struct cfs_keyring ring CFS_KEYRING_WIPED = { 0 };
	int rc;

	if (stored_bytes <= HEAD_BYTES + CFS_FRAME_OVERHEAD ||
	    memcmp(first_piece, CFS_ENVELOPE_MAGIC, sizeof(cipher->envelope.magic)) != 0)
		return 0;
	cipher->stored_bytes = stored_bytes;
	memcpy(&cipher->envelope, first_piece, sizeof(cipher->envelope));
	rc = key_file ? cfs_key_file_read(key_file, &ring, why) : 0;
	return rc    ?:
		       cfs_envelope_unwrap(&cipher->envelope, &ring, "the metadata", why,
					   &cipher->key);
}

static uint64_t plain_offset(uint64_t offset)
{
	return offset ? cfs_frames_plain_bytes(offset - HEAD_BYTES) : 0;
}

struct cfs_frames cfs_image_range(const struct cfs_image_cipher *cipher, uint64_t offset,
				  size_t len)
{
	return (struct cfs_frames){ .key = &cipher->key,
				    .name = "backup",
				    .object_bytes = plain_offset(cipher->stored_bytes),
				    .offset = plain_offset(offset),
				    .len = plain_offset(offset + len) - plain_offset(offset) };
}

int cfs_image_encrypt(const struct cfs_image_cipher *cipher, uint64_t offset, size_t len,
		      const uint8_t *plain, uint8_t *ret_piece)
{
	const struct cfs_frames range = cfs_image_range(cipher, offset, len);

	if (!offset) {
		memset(ret_piece, 0, HEAD_BYTES);
		memcpy(ret_piece, &cipher->envelope, sizeof(cipher->envelope));
		ret_piece += HEAD_BYTES;
	}
	return cfs_frames_encrypt(&range, plain, ret_piece);
}

ssize_t cfs_image_decrypt(const struct cfs_image_cipher *cipher, uint64_t offset, size_t len,
			  const uint8_t *piece, uint8_t *ret_plain)
{
	const struct cfs_frames range = cfs_image_range(cipher, offset, len);

	if (cfs_frames_decrypt(&range, offset ? piece : piece + HEAD_BYTES, ret_plain))
		return -EBADMSG;
	return (ssize_t)range.len;
}
