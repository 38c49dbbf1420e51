// SPDX-License-Identifier: MIT
/* lane: gate */
/* The formats of docs/internals/encryption.md, what they refuse, and the search for LUKS. */
#include "base/base.h"
#include "base/hex.h"
#include "crypt/envelope.h"
#include "crypt/luks.h"

#include <errno.h>
#include <limits.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#define SECRET "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f"
#define KEY_LINE CFS_KEY_PREFIX "444a47a50d169433-" SECRET
#define OBJECT_BYTES (3 * CFS_FRAME_PAYLOAD)

static struct cfs_keyring ring;
static struct cfs_cipher_key key;
static char why[CFS_KEY_WHY_MAX];
static uint8_t plain[OBJECT_BYTES], got[3 * CFS_FRAME_BYTES], stored[3 * CFS_FRAME_BYTES];

static void write_file(const char *path, const char *text)
{
	char parent[PATH_MAX];
	FILE *file;

	for (const char *slash = path; (slash = strchr(slash, '/')); slash++) {
		snprintf(parent, sizeof(parent), "%.*s", (int)(slash - path), path);
		mkdir(parent, 0700);
	}
	file = fopen(path, "we");
	assert_non_null(file);
	fputs(text, file);
	fclose(file);
}

static int read_keys(const char *text)
{
	write_file("key", text);
	cfs_keyring_wipe(&ring);
	return cfs_key_file_read("key", &ring, why);
}

static struct cfs_frames encrypt_object(size_t len)
{
	const struct cfs_frames range = { &key, "blobs/1", len, .len = len };

	for (size_t i = 0; i < len; i++)
		plain[i] = (uint8_t)(i % 251);
	memcpy(stored, plain, len);
	assert_int_equal(cfs_frames_encrypt(&range, stored, stored), 0);
	return range;
}

static void test_ranges(void **unused)
{
	static const size_t edges[] = {
		0, 1, CFS_FRAME_PAYLOAD - 1, CFS_FRAME_PAYLOAD, CFS_FRAME_PAYLOAD + 1, OBJECT_BYTES
	};

	(void)unused;
	for (size_t size = 1; size < CFS_ARRAY_SIZE(edges); size++) {
		struct cfs_frames range = encrypt_object(edges[size]);

		assert_int_equal(cfs_frames_plain_bytes(cfs_frames_stored_bytes(range.len)),
				 range.len);
		for (size_t from = 0; from < size; from++) {
			const uint8_t *frame =
				stored + edges[from] / CFS_FRAME_PAYLOAD * CFS_FRAME_BYTES;

			for (size_t to = from + 1; to <= size; to++) {
				range.offset = edges[from];
				range.len = edges[to] - edges[from];
				memcpy(got, frame, (size_t)(stored + sizeof(stored) - frame));
				assert_int_equal(cfs_frames_decrypt(&range, got, got), 0);
				assert_memory_equal(got, plain + range.offset, range.len);
			}
		}
	}
}

static void test_damage(void **unused)
{
	const struct cfs_frames whole = encrypt_object(OBJECT_BYTES);
	struct cfs_frames renamed = whole, truncated = whole;

	(void)unused;
	assert_memory_not_equal(stored, stored + CFS_FRAME_BYTES, 12); /* the nonces */
	renamed.name = "blobs/2";
	assert_int_equal(cfs_frames_decrypt(&renamed, stored, got), 3);
	truncated.object_bytes = truncated.len = 2 * CFS_FRAME_PAYLOAD;
	assert_int_equal(cfs_frames_decrypt(&truncated, stored, got), 1);

	stored[1000] ^= 1;
	assert_int_equal(cfs_frames_decrypt(&whole, stored, got), 1);
	assert_memory_not_equal(got, plain, 16);
	assert_memory_equal(got + CFS_FRAME_PAYLOAD, plain + CFS_FRAME_PAYLOAD,
			    2 * CFS_FRAME_PAYLOAD);
	memcpy(stored, stored + CFS_FRAME_BYTES, CFS_FRAME_BYTES);
	assert_int_equal(cfs_frames_decrypt(&whole, stored, got), 1);
}

/* The vector was made from the specification, with OpenSSL. */
static void test_golden(void **unused)
{
	const struct cfs_frames range = { &key, "blobs/1", 5, .len = 5 };
	struct cfs_envelope envelope;
	char path[PATH_MAX], digits[3];
	FILE *file;

	(void)unused;
	snprintf(path, sizeof(path), "%s/selftests/golden/encrypted-v1.hex",
		 getenv("T_TOP") ?: ".");
	file = fopen(path, "re");
	assert_non_null(file);
	for (size_t i = 0; fscanf(file, "%2s", digits) == 1; i++)
		assert_true(cfs_hex_decode(digits, 1, &stored[i]));
	fclose(file);
	memcpy(&envelope, stored, sizeof(envelope));
	assert_int_equal(read_keys(KEY_LINE), 0);
	assert_int_equal(cfs_envelope_unwrap(&envelope, &ring, "it", why, &key), 0);
	assert_int_equal(cfs_frames_decrypt(&range, stored + sizeof(envelope), got), 0);
	assert_memory_equal(got, "hello", 5);

	for (size_t i = 0; i < sizeof(envelope); i++) {
		struct cfs_envelope damaged = envelope;

		((uint8_t *)&damaged)[i] ^= 1;
		assert_int_equal(cfs_envelope_unwrap(&damaged, &ring, "it", why, &key), -EBADMSG);
	}
	assert_int_equal(cfs_cipher_key_generate(ring.keys), 0);
	assert_int_equal(cfs_envelope_unwrap(&envelope, &ring, "it", why, &key), -ENOKEY);
}

static void test_key_file(void **unused)
{
	char mistyped[] = "\n" KEY_LINE;

	(void)unused;
	assert_int_equal(read_keys("\xef\xbb\xbf# note\r\n\r\n  " KEY_LINE " # new\r\n" KEY_LINE),
			 0);
	assert_int_equal(ring.count, 1);
	assert_int_equal(read_keys("# nothing\n"), -EINVAL);
	assert_int_equal(read_keys(CFS_KEY_PREFIX), -EINVAL);
	assert_int_equal(read_keys(SECRET), -EINVAL);
	mistyped[sizeof(mistyped) - 2] = '0';
	assert_int_equal(read_keys(mistyped), -EINVAL);
	assert_string_equal(why,
			    "cannot use the key file key: line 2 has a damaged or mistyped key");

	while (ring.count < CFS_KEYS_MAX)
		assert_int_equal(cfs_cipher_key_generate(&ring.keys[ring.count++]), 0);
	assert_int_equal(cfs_key_file_write("full", &ring, false), 0);
	cfs_keyring_wipe(&ring);
	assert_int_equal(cfs_key_file_read("full", &ring, why), 0);
	assert_int_equal(read_keys(KEY_LINE), 0);
	assert_int_equal(cfs_key_file_read("full", &ring, why), -EINVAL);
}

static void test_device_stacks(void **unused)
{
	(void)unused;
	write_file("lv/dm/uuid", "LVM-1\n");
	assert_false(cfs_block_is_on_luks("lv"));
	write_file("lv/slaves/md0/slaves/dm-0/dm/uuid", "CRYPT-LUKS2-1-a\n");
	write_file("lv/slaves/md0/md0p1/partition", "1\n");
	assert_true(cfs_block_is_on_luks("lv"));
	assert_true(cfs_block_is_on_luks("lv/slaves/md0/md0p1"));
	write_file("lv/slaves/md0/slaves/dm-1/dm/uuid", "CRYPT-INTEGRITY-b\n");
	assert_false(cfs_block_is_on_luks("lv"));
	assert_int_equal(cfs_protection_of("/dev/null"), CFS_PROTECTION_NONE);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(test_ranges),
					    cmocka_unit_test(test_damage),
					    cmocka_unit_test(test_golden),
					    cmocka_unit_test(test_key_file),
					    cmocka_unit_test(test_device_stacks) };

	CFS_ASSERT(!chdir(getenv("T_DIR") ?: ""));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
