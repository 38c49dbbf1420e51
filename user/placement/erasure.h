/* SPDX-License-Identifier: MIT */
/*
 * erasure.h - the erasure codes of the pools: systematic Reed-Solomon over GF(2^8), by ISA-L.
 *
 * This is a storage format. Data fragment i is bytes [i * fragment_len, (i + 1) * fragment_len) of
 * the object, padded with zeros. Parity fragment r (data <= r < data + parity) is the sum of
 * fragment j / (r XOR j) over the data fragments: a Cauchy matrix, with the polynomial 0x11d.
 *
 * Any thread may call these functions, and none allocates. `pool` must be below CFS_POOLS.
 */
#ifndef CFS_PLACEMENT_ERASURE_H
#define CFS_PLACEMENT_ERASURE_H

#include <claudefs/types.h>
#include <stdbool.h>
#include <stdint.h>

#define CFS_EC_WIDTH_MAX 11u /* data + parity of the widest code */
#define CFS_EC_MIN_BYTES (256u << 10) /* see cfs_object_pool() */
#define CFS_EC_ALIGN 4096u /* of a fragment's length */

struct cfs_code {
	uint32_t data, parity;
};

/* The layout of an inode. Unchecked: a newer server may send CFS_POOLS or more. */
static inline uint32_t cfs_attr_layout(const struct cfs_attr *attr)
{
	return (cfs_le32_to_cpu(attr->flags) & CFS_IF_LAYOUT_MASK) >> CFS_IF_LAYOUT_SHIFT;
}

/* {1, 0} for the replicated pool. */
struct cfs_code cfs_pool_code(enum cfs_pool_id pool);

/* Whether it survives more failures than two replicas, which any cluster with a coded pool has. */
static inline bool cfs_layout_exceeds_replicas(enum cfs_pool_id layout)
{
	return cfs_pool_code(layout).parity > 1;
}

/* The pool for an object of @len bytes. A short one is replicated if that is as safe. */
static inline enum cfs_pool_id cfs_object_pool(enum cfs_pool_id layout, uint64_t len)
{
	return len >= CFS_EC_MIN_BYTES || cfs_layout_exceeds_replicas(layout) ? layout :
										CFS_POOL_REPLICATED;
}

/* "replicated", "2+1", "4+2" or "8+3". */
const char *cfs_pool_name(enum cfs_pool_id pool);
/* The inverse of cfs_pool_name(). Returns false for any other text. */
bool cfs_pool_parse(const char *text, enum cfs_pool_id *ret);

/* The length of every fragment: ceil(obj_len / data), rounded up to 4096. obj_len <= 2 GiB. */
uint32_t cfs_fragment_len(enum cfs_pool_id pool, uint32_t obj_len);

/* Computes `len` bytes of each parity fragment from `len` bytes of each data fragment. */
void cfs_ec_encode(enum cfs_pool_id pool, uint32_t len, const uint8_t *const *data,
		   uint8_t *const *parity);

/**
 * cfs_ec_rebuild() - compute one fragment, data or parity, from exactly `data` distinct others.
 * @len:        bytes in each buffer. The buffers may be any equal sub-range of the fragments.
 * @have_index: the fragment number of each buffer in @have, in any order.
 * @out:        must not overlap a buffer in @have.
 */
void cfs_ec_rebuild(enum cfs_pool_id pool, uint32_t len, const uint32_t *have_index,
		    const uint8_t *const *have, uint32_t want_index, uint8_t *out);

#endif
