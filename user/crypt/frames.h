/* SPDX-License-Identifier: MIT */
/*
 * frames.h - an object as a sequence of AES-256-GCM frames, each of which can be read by itself.
 * docs/internals/encryption.md specifies the format. Any thread may call these functions.
 */
#ifndef CFS_CRYPT_FRAMES_H
#define CFS_CRYPT_FRAMES_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#define CFS_KEY_BYTES 32u
#define CFS_KEY_ID_CHARS 16u
#define CFS_FRAME_BYTES ((size_t)16384) /* as stored; an object's last frame may be shorter */
#define CFS_FRAME_OVERHEAD 28u /* the nonce and the tag */
#define CFS_FRAME_PAYLOAD (CFS_FRAME_BYTES - CFS_FRAME_OVERHEAD)

struct cfs_cipher_key {
	uint8_t secret[CFS_KEY_BYTES];
	char id[CFS_KEY_ID_CHARS + 1]; /* public, and derived from the secret */
};

/* Both return 0, or -EIO if GnuTLS fails. */
int cfs_cipher_key_generate(struct cfs_cipher_key *ret_key);
int cfs_cipher_key_set_id(struct cfs_cipher_key *key);

uint64_t cfs_frames_stored_bytes(uint64_t plain_bytes);
/* A last frame that is too short to have a payload does not count. */
uint64_t cfs_frames_plain_bytes(uint64_t stored_bytes);

/* A range of an object's plaintext. */
struct cfs_frames {
	const struct cfs_cipher_key *key;
	const char *name; /* of the object */
	uint64_t object_bytes, offset;
	size_t len;
};

/* The range must consist of whole frames. Both buffers may be the same. Return: 0 or -EIO. */
int cfs_frames_encrypt(const struct cfs_frames *range, const uint8_t *plain, uint8_t *ret_stored);
/**
 * cfs_frames_decrypt() - authenticate and decrypt any range within the object.
 * @stored: all frames that overlap the range; it may be the same buffer as @ret_plain
 * Return: the number of frames that are not authentic, or -EIO. Nothing of such a frame is
 * released: its part of @ret_plain is filled with random bytes.
 */
int cfs_frames_decrypt(const struct cfs_frames *range, const uint8_t *stored, uint8_t *ret_plain);

#endif
