/* SPDX-License-Identifier: MIT */
/*
 * bit_error.h - tells a record with one wrong bit from a torn write. These are pure functions.
 *
 * A power cut loses whole sectors. If they held zeros before, the record has a blank sector. If
 * they held older data, its checksum is off by an arbitrary value, which matches that of a single
 * wrong bit once in 2^32 / (bits of the body) times. That is rare enough to preserve or report the
 * record, but too frequent to change its bytes. See docs/internals/deletion.md.
 *
 * Each function takes all blocks of a record whose header is valid, and whose body is not.
 */
#ifndef CFS_SERVER_STORE_BIT_ERROR_H
#define CFS_SERVER_STORE_BIT_ERROR_H

#include "server/store/codec.h"

/* Returns true if one wrong bit explains the mismatch, and no blank sector does. */
bool cfs_rec_has_bit_error(const struct cfs_disk_rec *rec);

/* Returns true if the body of a journal record shares the header's sector, which no cut tears. */
bool cfs_rec_is_one_sector(const struct cfs_disk_rec *rec);

/* Corrects one wrong bit in such a body. Returns false, and changes nothing, in any other case. */
bool cfs_rec_correct_body(struct cfs_disk_rec *rec);

#endif
