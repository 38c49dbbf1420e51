// SPDX-License-Identifier: MIT
/* lane: gate */
/* Golden vectors of what the S3 tier stores (docs/internals/s3-format.md), and what its decoders refuse. */
#include "base/base.h"
#include "server/s3/blob.h"
#include "server/s3/manifest.h"
#include "server/s3/names.h"
#include "server/s3/token.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define ID 0x0000000200000003ULL

static const uint8_t cluster[16] = { 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15 };

static void expect_golden(const char *name, const uint8_t *bytes, size_t len)
{
	const char *top = getenv("T_TOP");
	char path[4096], digits[3];
	size_t at = 0;
	FILE *file;

	snprintf(path, sizeof(path), "%s/selftests/golden/%s.hex", top ? top : ".", name);
	file = fopen(path, "re");
	assert_non_null(file);
	for (; fscanf(file, " %2[0-9a-f]", digits) == 1; at++) {
		assert_true(at < len);
		assert_int_equal(bytes[at], strtoul(digits, NULL, 16));
	}
	fclose(file);
	assert_int_equal(at, len);
}

static void test_blob(void **unused)
{
	const struct cfs_blob_entry entries[] = {
		{ { cfs_cpu_to_le64(1000), cfs_cpu_to_le64(5ULL << 48 | 7) },
		  cfs_cpu_to_le32(88),
		  cfs_cpu_to_le32(5) },
		{ { cfs_cpu_to_le64(1001), cfs_cpu_to_le64(1) }, cfs_cpu_to_le32(97), 0 },
	};
	uint8_t blob[105] = { 0 };

	(void)unused;
	for (uint32_t i = 0; i < 2; i++)
		cfs_blob_put_entry(blob, i, &entries[i]);
	cfs_blob_put_blocks(blob + 88, &entries[0].oid, 0, (const uint8_t *)"hello", 5);
	cfs_blob_put_head(blob, ID, cluster, 2);
	expect_golden("s3-blob-v1", blob, sizeof(blob));

	assert_int_equal(cfs_blob_check_index(blob, 88, ID, sizeof(blob)), 2);
	assert_int_equal(cfs_blob_check_index(blob, 87, ID, sizeof(blob)), -EBADMSG);
	assert_int_equal(cfs_blob_check_index(blob, 88, ID + 1, sizeof(blob)), -EBADMSG);
	assert_int_equal(cfs_blob_check_index(blob, 88, ID, 96), -EBADMSG);
	for (unsigned i = 0; i < 88; i++) {
		blob[i] ^= 2;
		assert_int_equal(cfs_blob_check_index(blob, sizeof(blob), ID, sizeof(blob)),
				 i / 4 == 1 ? -EPROTONOSUPPORT : -EBADMSG);
		blob[i] ^= 2;
	}
}

static void test_blocks(void **unused)
{
	enum { LEN = 2 * CFS_CRC_BLOCK + 10, STORED_BLOCK = CFS_CRC_BLOCK + 4 };
	static uint8_t data[LEN], stored[LEN + 12], got[LEN];
	struct cfs_blob_span span = {
		{ cfs_cpu_to_le64(1), cfs_cpu_to_le64(2) }, LEN, 0, stored, sizeof(stored)
	};

	(void)unused;
	for (uint32_t i = 0; i < LEN; i++)
		data[i] = (uint8_t)i;
	cfs_blob_put_blocks(stored, &span.oid, 0, data, CFS_CRC_BLOCK);
	cfs_blob_put_blocks(stored, &span.oid, CFS_CRC_BLOCK, data + CFS_CRC_BLOCK,
			    LEN - CFS_CRC_BLOCK);
	assert_int_equal(cfs_blob_get_range(&span, 7, LEN - 8, got), 0);
	assert_memory_equal(got, data + 7, LEN - 8);

	span.oid.seq |= cfs_cpu_to_le64(9ULL << CFS_OID_PG_SHIFT);
	assert_int_equal(cfs_blob_get_range(&span, 0, LEN, NULL), 0);
	span.oid.owner++;
	assert_int_equal(cfs_blob_get_range(&span, 0, 1, NULL), -EBADMSG);
	span.oid.owner--;
	span.n_bytes--;
	assert_int_equal(cfs_blob_get_range(&span, LEN - 1, 1, NULL), -EBADMSG);

	/* The first two blocks have the same bytes, yet one cannot stand in for the other. */
	memcpy(stored + STORED_BLOCK, stored, STORED_BLOCK);
	assert_int_equal(cfs_blob_get_range(&span, 0, CFS_CRC_BLOCK, NULL), 0);
	assert_int_equal(cfs_blob_get_range(&span, CFS_CRC_BLOCK, 1, NULL), -EBADMSG);
}

static void check_manifest(enum cfs_manifest_version version, const char *golden, size_t len)
{
	const struct cfs_manifest_part parts[] = {
		{ cfs_manifest_hash((const uint8_t *)"abcd", 4), 4 },
		{ cfs_manifest_hash((const uint8_t *)"ef", 2), 2 },
	};
	struct cfs_manifest *m = cfs_manifest_new(version, ID - 2, parts, 2);

	assert_non_null(m);
	memcpy(m->cluster, cluster, sizeof(cluster));
	m->id = cfs_cpu_to_le64(ID);
	m->index = cfs_cpu_to_le64(77);
	m->time_ms = cfs_cpu_to_le64(1800000000000);
	m->first_blob = cfs_cpu_to_le64(ID - 1);
	m->last_blob = cfs_cpu_to_le64(ID + 1);
	cfs_manifest_seal(m);
	expect_golden(golden, (const uint8_t *)m, cfs_manifest_bytes(m));
	assert_int_equal(cfs_manifest_check(m, len, ID), 0);
	assert_int_equal(cfs_manifest_check(m, len - 8, ID), -EBADMSG);
	assert_int_equal(cfs_manifest_image_id(m), version == CFS_MANIFEST_OF_FILE ? ID : ID - 2);
	assert_int_equal(cfs_manifest_part(m, 1).hash, parts[1].hash);
	assert_int_equal(cfs_manifest_part(m, 1).bytes, 2);
	for (unsigned i = 0; i < len; i++) {
		((uint8_t *)m)[i] ^= 4;
		assert_int_equal(cfs_manifest_check(m, len, ID),
				 i / 4 == 1 ? -EPROTONOSUPPORT : -EBADMSG);
		((uint8_t *)m)[i] ^= 4;
	}
	free(m);
}

static void test_manifest(void **unused)
{
	(void)unused;
	check_manifest(CFS_MANIFEST_OF_FILE, "s3-manifest-v1", 96);
	check_manifest(CFS_MANIFEST_OF_RECORDS, "s3-manifest-v2", 120);
}

static void test_names(void **unused)
{
	static const char *const foreign[] = { "blobs/", "blobs/3", "blobs/000000020000000A",
					       "blobs/0000000200000003.bak",
					       "state/0000000200000003" };
	char key[CFS_BUCKET_KEY_MAX], owner[CFS_S3_OWNER_BYTES + 1];

	(void)unused;
	cfs_s3_key(key, CFS_S3_BLOB, ID, 0);
	assert_string_equal(key, "blobs/0000000200000003");
	cfs_s3_key(key, CFS_S3_MANIFEST, ID, 0);
	assert_string_equal(key, "points/0000000200000003");
	cfs_s3_key(key, CFS_S3_STATE, ID, 17);
	assert_string_equal(key, "state/0000000200000003-00000011");
	assert_int_equal(cfs_s3_key_id(key, CFS_S3_STATE), ID);
	for (size_t i = 0; i < CFS_ARRAY_SIZE(foreign); i++)
		for (enum cfs_s3_kind kind = 0; kind < CFS_S3_KINDS; kind++)
			assert_int_equal(cfs_s3_key_id(foreign[i], kind), 0);
	cfs_s3_owner_text(owner, cluster);
	assert_string_equal(owner, "00010203-0405-0607-0809-0a0b0c0d0e0f\n");
}

static void test_token(void **unused)
{
	static const char golden[] = "fence/0000000200000003-0000000000000004-0000000200000005-"
				     "0000000200000006-00000001-d9c908eb-w";
	struct cfs_s3_token token = {
		ID, 4, ID + 2, ID + 3, 1, cfs_s3_token_cluster(cluster), false
	};
	char key[CFS_BUCKET_KEY_MAX];

	(void)unused;
	cfs_s3_token_key(key, &token);
	assert_string_equal(key, golden);
	key[sizeof(golden) - 2] = 'c';
	assert_true(cfs_s3_token_parse(key, &token));
	assert_true(token.conflict && token.writer == ID && token.index == 4);
	assert_true(token.blob == ID + 2 && token.point == ID + 3 && token.first_epoch == 1);
	for (size_t i = 0; i < sizeof(golden) - 1; i++) {
		memcpy(key, golden, sizeof(golden));
		key[i] = 'x';
		assert_false(cfs_s3_token_parse(key, &token));
		key[i] = 0;
		assert_false(cfs_s3_token_parse(key, &token));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(test_blob),
					    cmocka_unit_test(test_blocks),
					    cmocka_unit_test(test_manifest),
					    cmocka_unit_test(test_names),
					    cmocka_unit_test(test_token) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
