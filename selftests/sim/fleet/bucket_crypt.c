// SPDX-License-Identifier: MIT
/*
 * bucket_crypt.c - half of the seeds encrypt their bucket. The store verifies each upload and keeps
 * its plaintext for the checker, and encrypts it again for each read.
 */
#include "bucket.h"

#include "base/hash.h"

#include <fcntl.h>
#include <gnutls/crypto.h>
#include <unistd.h>

/* Servers report a key file's path in their messages, so it must be the same in each replay. */
#define KEY_DIR_FD 1000

/* A hash of the data key is in messages too, so keys and nonces come from a counter. */
static uint64_t random_words;

// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's name
int __wrap_gnutls_rnd(gnutls_rnd_level_t level, void *data, size_t len);

int __wrap_gnutls_rnd(gnutls_rnd_level_t level, void *data, size_t len)
{
	(void)level;
	for (size_t done = 0; done < len; done += sizeof(uint64_t)) {
		const uint64_t word = cfs_hash_u64(++random_words);

		memcpy((uint8_t *)data + done, &word, cfs_min(len - done, sizeof(word)));
	}
	return 0;
}
// NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)

static void open_key_dir(const char *path)
{
	const int fd = open(path, O_PATH);

	CFS_ASSERT(fcntl(fd, F_DUPFD, KEY_DIR_FD) == KEY_DIR_FD);
	close(fd);
}

void bucket_create_keys(struct bucket *b)
{
	random_words = 0;
	b->encrypted = true;
	b->ring.count = 1;
	snprintf(b->key_dir, sizeof(b->key_dir), "/dev/shm/claudefs-fleet.XXXXXX");
	CFS_ASSERT(mkdtemp(b->key_dir));
	open_key_dir(b->key_dir);
	for (unsigned i = KEY_NOT_SET; i-- > 0;) { /* the right key is made last */
		char *const path = b->key_files[i];

		snprintf(path, sizeof(b->key_files[i]), "/proc/self/fd/%d/%u", KEY_DIR_FD, i);
		memset(b->ring.keys->secret, (int)i, CFS_KEY_BYTES);
		CFS_ASSERT(!cfs_cipher_key_set_id(b->ring.keys));
		CFS_ASSERT(i == KEY_FILE_MISSING || !cfs_key_file_write(path, &b->ring, false));
	}
}

void bucket_remove_keys(const struct bucket *b)
{
	for (unsigned i = 0; i < KEY_NOT_SET; i++)
		unlink(b->key_files[i]);
	close(KEY_DIR_FD);
	rmdir(b->key_dir);
}

bool bucket_is_data_key(const char *key)
{
	return !strncmp(key, CFS_DATA_KEY_PREFIX, strlen(CFS_DATA_KEY_PREFIX));
}

static bool has_frames(const struct stored *s)
{
	return world->bucket->encrypted && !bucket_is_data_key(s->key) &&
	       strcmp(s->key, CFS_S3_OWNER_KEY) != 0 && strncmp(s->key, "probe/", 6) != 0;
}

uint64_t bucket_stored_bytes(const struct stored *s)
{
	return has_frames(s) ? cfs_frames_stored_bytes(s->len) : s->len;
}

static void learn_data_key(const struct stored *s)
{
	struct bucket *b = world->bucket;
	const struct cfs_cipher_key before = b->data_key;
	char why[CFS_KEY_WHY_MAX];

	if (cfs_envelope_unwrap((const void *)s->bytes, &b->ring, s->key, why, &b->data_key))
		fail("%s", why);
	if (before.id[0] && strcmp(before.id, b->data_key.id) != 0)
		fail("the bucket has got a second data key");
}

void bucket_decrypt(struct stored *s)
{
	const size_t len = cfs_frames_plain_bytes(s->len);
	const struct cfs_frames range = { &world->bucket->data_key, s->key, len, .len = len };
	uint8_t *plain;

	if (bucket_is_data_key(s->key))
		learn_data_key(s);
	if (!has_frames(s))
		return;
	plain = malloc(s->len);
	CFS_ASSERT(plain);
	if (cfs_frames_decrypt(&range, s->bytes, plain))
		fail("%s is not encrypted with the data key", s->key);
	free(s->bytes);
	s->bytes = plain;
	s->len = len;
}

void bucket_read(const struct stored *s, uint64_t offset, size_t len, uint8_t *ret_bytes)
{
	const struct cfs_frames range = { &world->bucket->data_key, s->key, s->len,
					  cfs_frames_plain_bytes(offset),
					  cfs_frames_plain_bytes(len) };

	if (has_frames(s))
		CFS_ASSERT(!cfs_frames_encrypt(&range, s->bytes + range.offset, ret_bytes));
	else
		memcpy(ret_bytes, s->bytes + offset, len);
}
