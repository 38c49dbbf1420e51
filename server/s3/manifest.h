/* SPDX-License-Identifier: MIT */
/* manifest.h - what names a recovery point in the bucket, version 1; see docs/internals/s3-format.md. */
#ifndef CFS_SERVER_S3_MANIFEST_H
#define CFS_SERVER_S3_MANIFEST_H

#include <claudefs/types.h>
#include <stddef.h>

#define CFS_MANIFEST_MAGIC 0x544e5043u /* "CPNT" */
#define CFS_MANIFEST_VERSION 1u
#define CFS_MANIFEST_PARTS_MAX (1u << 20)
#define CFS_MANIFEST_PART_BYTES_MAX (16u << 20)

struct cfs_manifest { /* followed by the le64 hash of each part of the image */
	cfs_le32 magic, version, part_bytes;
	cfs_le32 crc; /* of all, with 0 here */
	uint8_t cluster[16];
	cfs_le64 id, index, time_ms, image_bytes;
	/* Objects that the image has only on flash are in blobs with ids between these. */
	cfs_le64 first_blob, last_blob;
	cfs_le64 hashes[];
};
_Static_assert(sizeof(struct cfs_manifest) == 80, "cfs_manifest");

#define CFS_MANIFEST_BYTES_MAX \
	(sizeof(struct cfs_manifest) + CFS_MANIFEST_PARTS_MAX * sizeof(cfs_le64))

/* Zeroed but for its format and the two sizes. NULL: out of memory, or too many parts. */
struct cfs_manifest *cfs_manifest_new(uint64_t image_bytes, uint32_t part_bytes);
uint32_t cfs_manifest_parts(const struct cfs_manifest *m);
uint32_t cfs_manifest_part_bytes(const struct cfs_manifest *m, uint32_t part);
size_t cfs_manifest_bytes(const struct cfs_manifest *m);
cfs_le64 cfs_manifest_hash(const uint8_t *part, size_t len);
void cfs_manifest_seal(struct cfs_manifest *m);
/* Of @len untrusted bytes. 0, -EPROTONOSUPPORT for a newer version, or -EBADMSG. */
int cfs_manifest_check(const struct cfs_manifest *m, size_t len, uint64_t id);

#endif
