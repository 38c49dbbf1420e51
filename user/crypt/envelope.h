/* SPDX-License-Identifier: MIT */
/* envelope.h - a data key, wrapped by a key of the key file; see docs/internals/encryption.md. */
#ifndef CFS_CRYPT_ENVELOPE_H
#define CFS_CRYPT_ENVELOPE_H

#include "crypt/key_file.h"

#include <claudefs/types.h>

#define CFS_ENVELOPE_MAGIC "CFSCRYPT"
#define CFS_ENVELOPE_VERSION 1u

struct cfs_envelope {
	char magic[8];
	cfs_le32 version;
	char key_id[CFS_KEY_ID_CHARS], data_key_id[CFS_KEY_ID_CHARS];
	uint8_t frame[CFS_KEY_BYTES + CFS_FRAME_OVERHEAD];
	cfs_le32 crc; /* of all of the above; it tells damage from a wrong key */
};
_Static_assert(sizeof(struct cfs_envelope) == 108, "cfs_envelope");

/* Return: 0 or -EIO. */
int cfs_envelope_wrap(const struct cfs_cipher_key *key, const struct cfs_cipher_key *data_key,
		      struct cfs_envelope *ret_envelope);
bool cfs_envelope_is_intact(const struct cfs_envelope *envelope);
/**
 * cfs_envelope_unwrap() - get the data key of an untrusted envelope.
 * @subject: what the data key encrypts, for the message
 * Return: 0; or -ENOKEY, -EBADMSG or -EPROTONOSUPPORT, with one line in @why.
 */
int cfs_envelope_unwrap(const struct cfs_envelope *envelope, const struct cfs_keyring *ring,
			const char *subject, char why[CFS_KEY_WHY_MAX],
			struct cfs_cipher_key *ret_data_key);

#endif
