/* SPDX-License-Identifier: MIT */
/*
 * token.h - the line that a new replica's administrator hands to the primary's. Any thread.
 *
 * It consists of the prefix; in hexadecimal a checksum, the mirror's id and its secret; "@"; and
 * the addresses. The checksum, a CRC32C of the text after it, detects mistakes in copying.
 */
#ifndef CFS_MIRROR_TOKEN_H
#define CFS_MIRROR_TOKEN_H

#include "mirror_config/config.h"

#define CFS_MIRROR_TOKEN_PREFIX "cfsmirror1-"
#define CFS_MIRROR_TOKEN_SIZE (128u + CFS_MIRROR_ADDRESSES_SIZE)

void cfs_mirror_token_format(uint64_t id, const struct cfs_mirror_config *config,
			     char ret_text[CFS_MIRROR_TOKEN_SIZE]);
/* Ignores white space around the token. Returns 0 or -EINVAL. */
int cfs_mirror_token_parse(const char *text, size_t len, uint64_t *ret_id,
			   struct cfs_mirror_config *ret_config);

#endif
