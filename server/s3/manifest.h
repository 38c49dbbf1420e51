/* SPDX-License-Identifier: MIT */
/* manifest.h - what names a recovery point in the bucket; see docs/internals/s3-format.md. */
#ifndef CFS_SERVER_S3_MANIFEST_H
#define CFS_SERVER_S3_MANIFEST_H

#include <claudefs/types.h>
#include <stdbool.h>
#include <stddef.h>

#define CFS_MANIFEST_MAGIC 0x544e5043u /* "CPNT" */
#define CFS_MANIFEST_PARTS_MAX (1u << 20)
#define CFS_MANIFEST_PART_BYTES_MAX (32u << 20)

enum cfs_manifest_version : uint32_t {
	CFS_MANIFEST_OF_FILE = 1, /* the image is an LMDB file, in parts of one size */
	CFS_MANIFEST_OF_RECORDS, /* it is the first parts of a stream of records (db/export.h) */
};

struct cfs_manifest {
	cfs_le32 magic, version;
	union {
		cfs_le32 part_bytes; /* of a file */
		cfs_le32 parts; /* of records */
	};
	cfs_le32 crc; /* of all, with 0 here */
	uint8_t cluster[16];
	cfs_le64 id, index, time_ms, image_bytes;
	/* Objects that the image has only on flash are in blobs with ids between these. */
	cfs_le64 first_blob, last_blob;
	/* Of a file: each part's hash. Of records: the stream's id, and each part's hash and size. */
	cfs_le64 words[];
};
_Static_assert(sizeof(struct cfs_manifest) == 80, "cfs_manifest");

#define CFS_MANIFEST_BYTES_MAX \
	(sizeof(struct cfs_manifest) + (1 + 2 * CFS_MANIFEST_PARTS_MAX) * sizeof(cfs_le64))

struct cfs_manifest_part {
	uint64_t hash;
	uint32_t bytes;
};

/* Zeroed but for its format and the image. NULL: out of memory. */
struct cfs_manifest *cfs_manifest_new(enum cfs_manifest_version version, uint64_t image_id,
				      const struct cfs_manifest_part *parts, uint32_t count);
bool cfs_manifest_has_records(const struct cfs_manifest *m);
/* The id in the keys of the parts. */
uint64_t cfs_manifest_image_id(const struct cfs_manifest *m);
uint32_t cfs_manifest_parts(const struct cfs_manifest *m);
struct cfs_manifest_part cfs_manifest_part(const struct cfs_manifest *m, uint32_t number);
size_t cfs_manifest_bytes(const struct cfs_manifest *m);
uint64_t cfs_manifest_hash(const uint8_t *part, size_t len);
void cfs_manifest_seal(struct cfs_manifest *m);
/* Of @len untrusted bytes. 0, -EPROTONOSUPPORT for a newer version, or -EBADMSG. */
int cfs_manifest_check(const struct cfs_manifest *m, size_t len, uint64_t id);

#endif
