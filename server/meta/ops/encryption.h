/* SPDX-License-Identifier: MIT */
/*
 * encryption.h - what a cluster records about encryption at rest. Shard 0, from format level 5 on.
 *
 * type      key   value
 * DATA_KEY  -     the envelope of the bucket's data key; zeros if the bucket is plain
 * REQUIRED  -     nothing: every node must have `encryption = required`
 */
#ifndef CFS_SERVER_META_ENCRYPTION_H
#define CFS_SERVER_META_ENCRYPTION_H

#include "crypt/envelope.h"
#include "server/meta/meta.h"

#define CFS_LOG_REQUIRE_ENCRYPTION 0x1038u /* no body */

/* Return: 0, -ENOENT if none is recorded, or -errno. */
int cfs_meta_data_key(struct cfs_meta *m, struct cfs_envelope *ret_envelope);
/* False also if the state cannot be read. */
bool cfs_meta_requires_encryption(struct cfs_meta *m);

struct cfs_tx;
int cfs_ms_op_require_encryption(struct cfs_tx *t, const uint8_t *body, uint32_t len);

#endif
