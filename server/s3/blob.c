// SPDX-License-Identifier: MIT
/* blob.c - see blob.h. */
#include "server/s3/blob.h"

#include "base/base.h"
#include "base/crc32c.h"
#include "rpc/codec.h"

#include <errno.h>
#include <string.h>

/* It leaves out the placement group, which a restore may change. */
static uint32_t block_crc(const struct cfs_oid *oid, uint32_t off, const uint8_t *data,
			  uint32_t len)
{
	const uint64_t counter_mask = (1ULL << CFS_OID_FRAGMENT_SHIFT) - 1;
	const cfs_le64 name[] = { oid->owner,
				  cfs_cpu_to_le64(cfs_le64_to_cpu(oid->seq) & counter_mask),
				  cfs_cpu_to_le64(off) };

	return cfs_crc32c(cfs_crc32c(0, name, sizeof(name)), data, len);
}

static uint32_t index_crc(struct cfs_blob_head head, const uint8_t *blob)
{
	head.crc = 0;
	return cfs_crc32c(cfs_crc32c(0, &head, sizeof(head)), blob + sizeof(head),
			  cfs_le32_to_cpu(head.count) * sizeof(struct cfs_blob_entry));
}

void cfs_blob_put_entry(uint8_t *blob, uint32_t number, const struct cfs_blob_entry *entry)
{
	memcpy(blob + cfs_blob_index_bytes(number), entry, sizeof(*entry));
}

struct cfs_blob_entry cfs_blob_get_entry(const uint8_t *blob, uint32_t number)
{
	struct cfs_blob_entry entry;

	memcpy(&entry, blob + cfs_blob_index_bytes(number), sizeof(entry));
	return entry;
}

void cfs_blob_put_head(uint8_t *blob, uint64_t id, const uint8_t cluster[16], uint32_t count)
{
	struct cfs_blob_head head = { .magic = cfs_cpu_to_le32(CFS_BLOB_MAGIC),
				      .version = cfs_cpu_to_le32(CFS_BLOB_VERSION),
				      .count = cfs_cpu_to_le32(count),
				      .id = cfs_cpu_to_le64(id) };

	memcpy(head.cluster, cluster, sizeof(head.cluster));
	head.crc = cfs_cpu_to_le32(index_crc(head, blob));
	memcpy(blob, &head, sizeof(head));
}

void cfs_blob_put_blocks(uint8_t *to, const struct cfs_oid *oid, uint32_t off, const uint8_t *data,
			 uint32_t len)
{
	to += cfs_blob_stored_bytes(off);
	for (uint32_t at = 0; at < len; at += CFS_CRC_BLOCK) {
		const uint32_t n = cfs_min(CFS_CRC_BLOCK, len - at);
		const cfs_le32 crc = cfs_cpu_to_le32(block_crc(oid, off + at, data + at, n));

		to = mempcpy(mempcpy(to, data + at, n), &crc, sizeof(crc));
	}
}

int cfs_blob_check_index(const uint8_t *blob, size_t len, uint64_t id, uint64_t size)
{
	struct cfs_blob_head head;
	uint32_t count;
	uint64_t end;

	if (len < sizeof(head))
		return -EBADMSG;
	memcpy(&head, blob, sizeof(head));
	count = cfs_le32_to_cpu(head.count);
	if (cfs_le32_to_cpu(head.magic) != CFS_BLOB_MAGIC || !head.version)
		return -EBADMSG;
	if (cfs_le32_to_cpu(head.version) > CFS_BLOB_VERSION)
		return -EPROTONOSUPPORT;
	if (count > CFS_BLOB_OBJECTS_MAX || len < cfs_blob_index_bytes(count) ||
	    cfs_le32_to_cpu(head.crc) != index_crc(head, blob) || cfs_le64_to_cpu(head.id) != id)
		return -EBADMSG;
	end = cfs_blob_index_bytes(count);
	for (uint32_t i = 0; i < count; i++) {
		const struct cfs_blob_entry entry = cfs_blob_get_entry(blob, i);
		const uint32_t obj_len = cfs_le32_to_cpu(entry.len);

		if (cfs_le32_to_cpu(entry.offset) < end || obj_len > CFS_OBJECT_MAX)
			return -EBADMSG;
		end = (uint64_t)cfs_le32_to_cpu(entry.offset) + cfs_blob_stored_bytes(obj_len);
	}
	return end <= size ? (int)count : -EBADMSG;
}

int cfs_blob_get_range(const struct cfs_blob_span *span, uint32_t off, uint32_t len, uint8_t *to)
{
	const uint64_t end = (uint64_t)off + len;

	if (off < span->off || end > span->obj_len)
		return -EBADMSG;
	while (off < end) {
		const uint32_t block = (uint32_t)cfs_align_down(off, CFS_CRC_BLOCK);
		const uint32_t block_len = cfs_min(CFS_CRC_BLOCK, span->obj_len - block);
		const uint32_t n = (uint32_t)cfs_min(end, (uint64_t)block + block_len) - off;
		const size_t at = cfs_blob_stored_bytes(block - span->off);

		if (at + block_len + sizeof(cfs_le32) > span->n_bytes ||
		    block_crc(&span->oid, block, span->bytes + at, block_len) !=
			    cfs_get_le32(span->bytes + at + block_len))
			return -EBADMSG;
		if (to)
			to = mempcpy(to, span->bytes + at + (off - block), n);
		off += n;
	}
	return 0;
}
