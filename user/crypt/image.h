/* SPDX-License-Identifier: MIT */
/*
 * image.h - the encrypted image in a metadata backup: an envelope that is padded to the size of a
 * frame, and then the frames. Each image has a data key of its own.
 *
 * An image is handled in pieces, each of which is @len stored bytes at @offset, in whole frames.
 */
#ifndef CFS_CRYPT_IMAGE_H
#define CFS_CRYPT_IMAGE_H

#include "crypt/envelope.h"

struct cfs_image_cipher {
	uint64_t stored_bytes; /* 0: the image is not encrypted */
	struct cfs_envelope envelope;
	struct cfs_cipher_key key;
};

/* These return 0, or -errno with one line in @why. */
int cfs_image_cipher_create(const char *key_file, uint64_t plain_bytes, char why[CFS_KEY_WHY_MAX],
			    struct cfs_image_cipher *ret_cipher);
/* The same with the current key of a key file that has been read. */
int cfs_image_cipher_of_key(const struct cfs_cipher_key *key, uint64_t plain_bytes,
			    char why[CFS_KEY_WHY_MAX], struct cfs_image_cipher *ret_cipher);
/* Leaves @cipher alone if the first piece shows a plain image. @key_file may be NULL. */
int cfs_image_cipher_open(struct cfs_image_cipher *cipher, const char *key_file,
			  const uint8_t *first_piece, uint64_t stored_bytes,
			  char why[CFS_KEY_WHY_MAX]);

/* The plaintext that a piece holds. */
struct cfs_frames cfs_image_range(const struct cfs_image_cipher *cipher, uint64_t offset,
				  size_t len);
/* Return: 0 or -EIO. */
int cfs_image_encrypt(const struct cfs_image_cipher *cipher, uint64_t offset, size_t len,
		      const uint8_t *plain, uint8_t *ret_piece);
/* Return: the number of plain bytes, or -EBADMSG. */
ssize_t cfs_image_decrypt(const struct cfs_image_cipher *cipher, uint64_t offset, size_t len,
			  const uint8_t *piece, uint8_t *ret_plain);

#endif
