// SPDX-License-Identifier: MIT
/* lane: gate,long */
/* Fuzzes the decoders of what a bucket holds. The input is tried as it is and with right checksums. */
#include "base/base.h"
#include "crypt/envelope.h"
#include "server/s3/blob.h"
#include "server/s3/manifest.h"
#include "server/s3/names.h"
#include "server/s3/token.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try_blob(const uint8_t *blob, size_t size, uint64_t id)
{
	static uint8_t object[CFS_OBJECT_MAX];
	const int count = cfs_blob_check_index(blob, size, id, size);

	for (int i = 0; i < count; i++) {
		const struct cfs_blob_entry entry = cfs_blob_get_entry(blob, (uint32_t)i);
		const uint32_t offset = cfs_le32_to_cpu(entry.offset),
			       len = cfs_le32_to_cpu(entry.len);
		const struct cfs_blob_span span = { entry.oid, len, 0, blob + offset,
						    size - offset };

		CFS_ASSERT((uint64_t)offset + cfs_blob_stored_bytes(len) <= size);
		(void)cfs_blob_get_range(&span, 0, len, object);
	}
}

static void try_manifest(const struct cfs_manifest *m, size_t size)
{
	uint64_t sum = 0;

	if (size < sizeof(*m) || cfs_manifest_check(m, size, cfs_le64_to_cpu(m->id)))
		return;
	for (uint32_t part = 0; part < cfs_manifest_parts(m); part++)
		sum += cfs_manifest_part(m, part).bytes;
	CFS_ASSERT(sum == cfs_le64_to_cpu(m->image_bytes));
}

static void try_ciphertext(const uint8_t *data, size_t size, uint8_t *plain)
{
	static const struct cfs_keyring ring = { .count = 1, .keys[0].id = "0000000000000000" };
	const size_t len = cfs_frames_plain_bytes(size);
	const struct cfs_frames range = { ring.keys, "blob", len, .len = len };
	struct cfs_envelope envelope = { 0 };
	char why[CFS_KEY_WHY_MAX];
	struct cfs_cipher_key key;

	memcpy(&envelope, data, cfs_min(size, sizeof(envelope)));
	CFS_ASSERT(cfs_envelope_unwrap(&envelope, &ring, "it", why, &key));
	CFS_ASSERT(!len || cfs_frames_decrypt(&range, data, plain) > 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char key[CFS_BUCKET_KEY_MAX] = "", why[CFS_BUCKET_WHY_MAX];
	struct cfs_blob_head head = { 0 };
	struct cfs_manifest *copy = malloc(size + !size);

	CFS_ASSERT(copy);
	memcpy(copy, data, size);
	memcpy(&head, data, cfs_min(size, sizeof(head)));
	memcpy(key, data, cfs_min(size, sizeof(key) - 1));
	for (enum cfs_s3_kind kind = 0; kind < CFS_S3_KINDS; kind++)
		(void)cfs_s3_key_id(key, kind);
	(void)cfs_s3_token_parse(key, &(struct cfs_s3_token){ 0 });
	(void)cfs_s3_owner_is(data, size, head.cluster, why);
	try_blob(data, size, cfs_le64_to_cpu(head.id));
	try_manifest(copy, size);
	if (size >= sizeof(*copy) && copy->part_bytes && copy->image_bytes &&
	    cfs_manifest_bytes(copy) == size) {
		cfs_manifest_seal(copy);
		try_manifest(copy, size);
	}
	if (cfs_le32_to_cpu(head.count) <= CFS_BLOB_OBJECTS_MAX &&
	    size >= cfs_blob_index_bytes(cfs_le32_to_cpu(head.count))) {
		cfs_blob_put_head((uint8_t *)copy, 1, head.cluster, cfs_le32_to_cpu(head.count));
		try_blob((const uint8_t *)copy, size, 1);
	}
	try_ciphertext(data, size, (uint8_t *)copy);
	free(copy);
	return 0;
}
