// SPDX-License-Identifier: MIT
/* envelope.c - see envelope.h. */
#include "crypt/envelope.h"

#include "base/crc32c.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

static struct cfs_frames frame_of(const struct cfs_cipher_key *key)
{
	return (struct cfs_frames){ key, "envelope", CFS_KEY_BYTES, .len = CFS_KEY_BYTES };
}

static cfs_le32 checksum(const struct cfs_envelope *envelope)
{
	return cfs_cpu_to_le32(cfs_crc32c(0, envelope, offsetof(struct cfs_envelope, crc)));
}

int cfs_envelope_wrap(const struct cfs_cipher_key *key, const struct cfs_cipher_key *data_key,
		      struct cfs_envelope *ret_envelope)
{
	const struct cfs_frames range = frame_of(key);
	struct cfs_envelope envelope = { .version = cfs_cpu_to_le32(CFS_ENVELOPE_VERSION) };

	memcpy(envelope.magic, CFS_ENVELOPE_MAGIC, sizeof(envelope.magic));
	memcpy(envelope.key_id, key->id, CFS_KEY_ID_CHARS);
	memcpy(envelope.data_key_id, data_key->id, CFS_KEY_ID_CHARS);
	if (cfs_frames_encrypt(&range, data_key->secret, envelope.frame))
		return -EIO;
	envelope.crc = checksum(&envelope);
	*ret_envelope = envelope;
	return 0;
}

bool cfs_envelope_is_intact(const struct cfs_envelope *envelope)
{
	for (unsigned i = 0; i < CFS_KEY_ID_CHARS; i++)
		if (!isxdigit((unsigned char)envelope->key_id[i]))
			return false;
	return !memcmp(envelope->magic, CFS_ENVELOPE_MAGIC, sizeof(envelope->magic)) &&
	       envelope->crc == checksum(envelope);
}

int cfs_envelope_unwrap(const struct cfs_envelope *envelope, const struct cfs_keyring *ring,
			const char *subject, char why[CFS_KEY_WHY_MAX],
			struct cfs_cipher_key *ret_data_key)
{
	const struct cfs_frames range = frame_of(cfs_keyring_find(ring, envelope->key_id));
	const bool intact = cfs_envelope_is_intact(envelope);
	struct cfs_cipher_key key;

	if (intact && cfs_le32_to_cpu(envelope->version) != CFS_ENVELOPE_VERSION) {
		snprintf(why, CFS_KEY_WHY_MAX, "%s was encrypted by a newer release", subject);
		return -EPROTONOSUPPORT;
	}
	if (intact && !range.key) {
		snprintf(why, CFS_KEY_WHY_MAX, "%s is encrypted with key %.16s, %s", subject,
			 envelope->key_id,
			 ring->count ? "which is not in the key file" :
				       "but the configuration has no key_file");
		return -ENOKEY;
	}
	if (!intact || cfs_frames_decrypt(&range, envelope->frame, key.secret) ||
	    cfs_cipher_key_set_id(&key) ||
	    memcmp(key.id, envelope->data_key_id, CFS_KEY_ID_CHARS) != 0) {
		snprintf(why, CFS_KEY_WHY_MAX, "the data key of %s is damaged", subject);
		return -EBADMSG;
	}
	*ret_data_key = key;
	explicit_bzero(&key, sizeof(key));
	return 0;
}
