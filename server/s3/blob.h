/* SPDX-License-Identifier: MIT */
/* blob.h - the format of a blob, version 1; docs/internals/s3-format.md is its specification. */
#ifndef CFS_SERVER_S3_BLOB_H
#define CFS_SERVER_S3_BLOB_H

#include "server/meta/tier/tier.h"

#define CFS_BLOB_MAGIC 0x424c4243u /* "CBLB" */
#define CFS_BLOB_VERSION 1u
#define CFS_BLOB_PAYLOAD_MAX (64u << 20)

struct cfs_blob_head { /* followed by `count` entries, and then the objects */
	cfs_le32 magic, version, count;
	cfs_le32 crc; /* of the head with 0 here, and the entries */
	cfs_le64 id;
	uint8_t cluster[16];
};
_Static_assert(sizeof(struct cfs_blob_head) == 40, "cfs_blob_head");

struct cfs_blob_entry {
	struct cfs_oid oid;
	cfs_le32 offset;
	cfs_le32 len; /* 0: the object could not be read, and its place holds zeros */
};
_Static_assert(sizeof(struct cfs_blob_entry) == 24, "cfs_blob_entry");

static inline uint32_t cfs_blob_index_bytes(uint32_t count)
{
	return (uint32_t)(sizeof(struct cfs_blob_head) + count * sizeof(struct cfs_blob_entry));
}

/* Each block of an object is followed by its checksum. @len: a whole object, or whole blocks. */
static inline uint32_t cfs_blob_stored_bytes(uint32_t len)
{
	return len + (len + CFS_CRC_BLOCK - 1) / CFS_CRC_BLOCK * (uint32_t)sizeof(cfs_le32);
}

/* Of a blob with @payload bytes of objects. */
static inline uint32_t cfs_blob_bytes_max(uint32_t payload)
{
	return cfs_blob_index_bytes(CFS_BLOB_OBJECTS_MAX) + cfs_blob_stored_bytes(payload) +
	       CFS_BLOB_OBJECTS_MAX * (uint32_t)sizeof(cfs_le32);
}

void cfs_blob_put_entry(uint8_t *blob, uint32_t number, const struct cfs_blob_entry *entry);
/* After the entries. */
void cfs_blob_put_head(uint8_t *blob, uint64_t id, const uint8_t cluster[16], uint32_t count);
/* The object starts at @to. @data has its bytes from @off, the start of a block, to the end of one. */
void cfs_blob_put_blocks(uint8_t *to, const struct cfs_oid *oid, uint32_t off, const uint8_t *data,
			 uint32_t len);

/**
 * cfs_blob_check_index() - check untrusted bytes from the start of blob @id, of @size bytes.
 * Return: the number of entries; -EPROTONOSUPPORT for a newer version; or -EBADMSG.
 */
int cfs_blob_check_index(const uint8_t *blob, size_t len, uint64_t id, uint64_t size);
struct cfs_blob_entry cfs_blob_get_entry(const uint8_t *blob, uint32_t number);

/* Blocks of an object as a blob has them. */
struct cfs_blob_span {
	struct cfs_oid oid;
	uint32_t obj_len;
	uint32_t off; /* in the object: the start of a block */
	const uint8_t *bytes;
	size_t n_bytes;
};
/*
 * Verifies the blocks that hold the object's bytes [off, off + len), and copies those bytes unless
 * @to is NULL. 0, or -EBADMSG if a block is corrupt or outside the span.
 */
int cfs_blob_get_range(const struct cfs_blob_span *span, uint32_t off, uint32_t len, uint8_t *to);

#endif
