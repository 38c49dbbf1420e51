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

static bool sizes_fit(uint64_t image_bytes, uint32_t part_bytes)
{
	return image_bytes && part_bytes && part_bytes <= CFS_MANIFEST_PART_BYTES_MAX &&
	       image_bytes <= (uint64_t)CFS_MANIFEST_PARTS_MAX * part_bytes;
}

struct cfs_manifest *cfs_manifest_new(uint64_t image_bytes, uint32_t part_bytes)
{
	const struct cfs_manifest head = { .magic = cfs_cpu_to_le32(CFS_MANIFEST_MAGIC),
					   .version = cfs_cpu_to_le32(CFS_MANIFEST_VERSION),
					   .part_bytes = cfs_cpu_to_le32(part_bytes),
					   .image_bytes = cfs_cpu_to_le64(image_bytes) };
	struct cfs_manifest *m =
		sizes_fit(image_bytes, part_bytes) ? calloc(1, cfs_manifest_bytes(&head)) : NULL;

	if (m)
		*m = head;
	return m;
}

uint32_t cfs_manifest_parts(const struct cfs_manifest *m)
{
	return (uint32_t)((cfs_le64_to_cpu(m->image_bytes) - 1) / cfs_le32_to_cpu(m->part_bytes)) +
	       1;
}

uint32_t cfs_manifest_part_bytes(const struct cfs_manifest *m, uint32_t part)
{
	const uint64_t each = cfs_le32_to_cpu(m->part_bytes);

	return (uint32_t)cfs_min(each, cfs_le64_to_cpu(m->image_bytes) - part * each);
}

size_t cfs_manifest_bytes(const struct cfs_manifest *m)
{
	return sizeof(*m) + cfs_manifest_parts(m) * sizeof(m->hashes[0]);
}

cfs_le64 cfs_manifest_hash(const uint8_t *part, size_t len)
{
	return cfs_cpu_to_le64(XXH3_64bits(part, len));
}

static cfs_le32 crc_of(const struct cfs_manifest *m)
{
	struct cfs_manifest head = *m;

	head.crc = 0;
	return cfs_cpu_to_le32(cfs_crc32c(cfs_crc32c(0, &head, sizeof(head)), m->hashes,
					  cfs_manifest_bytes(m) - sizeof(head)));
}

void cfs_manifest_seal(struct cfs_manifest *m)
{
	m->crc = crc_of(m);
}

int cfs_manifest_check(const struct cfs_manifest *m, size_t len, uint64_t id)
{
	if (len < sizeof(*m) || cfs_le32_to_cpu(m->magic) != CFS_MANIFEST_MAGIC || !m->version)
		return -EBADMSG;
	if (cfs_le32_to_cpu(m->version) > CFS_MANIFEST_VERSION)
		return -EPROTONOSUPPORT;
	if (!sizes_fit(cfs_le64_to_cpu(m->image_bytes), cfs_le32_to_cpu(m->part_bytes)) ||
	    len != cfs_manifest_bytes(m) || m->crc != crc_of(m) || cfs_le64_to_cpu(m->id) != id)
		return -EBADMSG;
	return 0;
}
