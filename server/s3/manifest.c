// SPDX-License-Identifier: MIT
/* manifest.c - see manifest.h. */
#include "server/s3/manifest.h"

#include "base/base.h"
#include "base/crc32c.h"

#include <errno.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

struct cfs_manifest *cfs_manifest_new(enum cfs_manifest_version version, uint64_t image_id,
				      const struct cfs_manifest_part *parts, uint32_t count)
{
	const bool records = version == CFS_MANIFEST_OF_RECORDS;
	struct cfs_manifest *m = calloc(1, sizeof(*m) + (1 + 2 * (size_t)count) * sizeof(cfs_le64));
	uint64_t image_bytes = 0;
	cfs_le64 *word;

	if (!m)
		return NULL;
	word = m->words;
	if (records)
		*word++ = cfs_cpu_to_le64(image_id);
	for (const struct cfs_manifest_part *part = parts; part < parts + count; part++) {
		*word++ = cfs_cpu_to_le64(part->hash);
		if (records)
			*word++ = cfs_cpu_to_le64(part->bytes);
		image_bytes += part->bytes;
	}
	m->magic = cfs_cpu_to_le32(CFS_MANIFEST_MAGIC);
	m->version = cfs_cpu_to_le32(version);
	m->parts = cfs_cpu_to_le32(records ? count : parts[0].bytes);
	m->image_bytes = cfs_cpu_to_le64(image_bytes);
	return m;
}

bool cfs_manifest_has_records(const struct cfs_manifest *m)
{
	return cfs_le32_to_cpu(m->version) == CFS_MANIFEST_OF_RECORDS;
}

uint64_t cfs_manifest_image_id(const struct cfs_manifest *m)
{
	return cfs_le64_to_cpu(cfs_manifest_has_records(m) ? m->words[0] : m->id);
}

uint32_t cfs_manifest_parts(const struct cfs_manifest *m)
{
	if (cfs_manifest_has_records(m))
		return cfs_le32_to_cpu(m->parts);
	return (uint32_t)((cfs_le64_to_cpu(m->image_bytes) - 1) / cfs_le32_to_cpu(m->part_bytes)) +
	       1;
}

struct cfs_manifest_part cfs_manifest_part(const struct cfs_manifest *m, uint32_t number)
{
	const uint64_t each = cfs_le32_to_cpu(m->part_bytes);

	if (cfs_manifest_has_records(m))
		return (struct cfs_manifest_part){ cfs_le64_to_cpu(m->words[1 + 2 * number]),
						   (uint32_t)cfs_le64_to_cpu(
							   m->words[2 + 2 * number]) };
	return (struct cfs_manifest_part){ cfs_le64_to_cpu(m->words[number]),
					   (uint32_t)cfs_min(each, cfs_le64_to_cpu(m->image_bytes) -
									   number * each) };
}

size_t cfs_manifest_bytes(const struct cfs_manifest *m)
{
	const size_t parts = cfs_manifest_parts(m);

	return sizeof(*m) +
	       (cfs_manifest_has_records(m) ? 1 + 2 * parts : parts) * sizeof(cfs_le64);
}

uint64_t cfs_manifest_hash(const uint8_t *part, size_t len)
{
	return XXH3_64bits(part, len);
}

static cfs_le32 crc_of(const struct cfs_manifest *m)
{
	struct cfs_manifest head = *m;

	head.crc = 0;
	return cfs_cpu_to_le32(cfs_crc32c(cfs_crc32c(0, &head, sizeof(head)), m->words,
					  cfs_manifest_bytes(m) - sizeof(head)));
}

void cfs_manifest_seal(struct cfs_manifest *m)
{
	m->crc = crc_of(m);
}

static bool head_fits(const struct cfs_manifest *m)
{
	const uint64_t image_bytes = cfs_le64_to_cpu(m->image_bytes);
	const uint32_t part_bytes = cfs_le32_to_cpu(m->part_bytes);

	if (cfs_manifest_has_records(m))
		return m->parts && cfs_le32_to_cpu(m->parts) <= CFS_MANIFEST_PARTS_MAX;
	return image_bytes && part_bytes <= CFS_MANIFEST_PART_BYTES_MAX &&
	       image_bytes <= (uint64_t)CFS_MANIFEST_PARTS_MAX * part_bytes;
}

static bool parts_fit(const struct cfs_manifest *m)
{
	uint64_t sum = 0;

	for (uint32_t i = 0; i < cfs_manifest_parts(m); i++) {
		const uint32_t bytes = cfs_manifest_part(m, i).bytes;

		if (!bytes || bytes > CFS_MANIFEST_PART_BYTES_MAX)
			return false;
		sum += bytes;
	}
	return sum == cfs_le64_to_cpu(m->image_bytes);
}

int cfs_manifest_check(const struct cfs_manifest *m, size_t len, uint64_t id)
{
	if (len < sizeof(*m) || cfs_le32_to_cpu(m->magic) != CFS_MANIFEST_MAGIC || !m->version)
		return -EBADMSG;
	if (cfs_le32_to_cpu(m->version) > CFS_MANIFEST_OF_RECORDS)
		return -EPROTONOSUPPORT;
	if (!head_fits(m) || len != cfs_manifest_bytes(m) || m->crc != crc_of(m) ||
	    cfs_le64_to_cpu(m->id) != id || !parts_fit(m))
		return -EBADMSG;
	return 0;
}
