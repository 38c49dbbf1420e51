// SPDX-License-Identifier: MIT
/* erasure.c - see erasure.h. */
#include "placement/erasure.h"

#include <isa-l/erasure_code.h>
#include <limits.h>
#include <string.h>

#include "base/base.h"

#define DATA_MAX 8u
#define PARITY_MAX 3u
#define TABLE_BYTES 32u /* ISA-L's multiplication table for one coefficient */
_Static_assert(DATA_MAX + PARITY_MAX == CFS_EC_WIDTH_MAX, "the widest code");

static const struct {
	const char *name;
	struct cfs_code code;
} pools[CFS_POOLS] = {
	[CFS_POOL_REPLICATED] = { "replicated", { 1, 0 } },
	[CFS_POOL_EC_2_1] = { "2+1", { 2, 1 } },
	[CFS_POOL_EC_4_2] = { "4+2", { 4, 2 } },
	[CFS_POOL_EC_8_3] = { "8+3", { DATA_MAX, PARITY_MAX } },
};

struct cfs_code cfs_pool_code(enum cfs_pool_id pool)
{
	CFS_ASSERT(pool < CFS_POOLS);
	return pools[pool].code;
}

const char *cfs_pool_name(enum cfs_pool_id pool)
{
	CFS_ASSERT(pool < CFS_POOLS);
	return pools[pool].name;
}

bool cfs_pool_parse(const char *text, enum cfs_pool_id *ret)
{
	for (enum cfs_pool_id pool = CFS_POOL_REPLICATED; pool < CFS_POOLS; pool++) {
		if (strcmp(text, pools[pool].name) == 0) {
			*ret = pool;
			return true;
		}
	}
	return false;
}

uint32_t cfs_fragment_len(enum cfs_pool_id pool, uint32_t obj_len)
{
	const uint64_t stripe = (uint64_t)cfs_pool_code(pool).data * CFS_EC_ALIGN;

	return (uint32_t)((obj_len + stripe - 1) / stripe * CFS_EC_ALIGN);
}

/* Row i of the matrix, `data` coefficients long, gives fragment i from the data fragments. */
static void generator_matrix(struct cfs_code code, uint8_t *matrix)
{
	gf_gen_cauchy1_matrix(matrix, (int)(code.data + code.parity), (int)code.data);
}

static void multiply(uint8_t *rows, uint32_t n_in, uint32_t n_out, uint32_t len,
		     const uint8_t *const *in, uint8_t *const *out)
{
	uint8_t tables[DATA_MAX * PARITY_MAX * TABLE_BYTES];

	CFS_ASSERT(len <= INT_MAX);
	if (!len || !n_out)
		return;
	ec_init_tables((int)n_in, (int)n_out, rows, tables);
	/* ISA-L's prototypes lack const; it writes only to the output buffers. */
	ec_encode_data((int)len, (int)n_in, (int)n_out, tables, (uint8_t **)in, (uint8_t **)out);
}

void cfs_ec_encode(enum cfs_pool_id pool, uint32_t len, const uint8_t *const *data,
		   uint8_t *const *parity)
{
	const struct cfs_code code = cfs_pool_code(pool);
	uint8_t matrix[CFS_EC_WIDTH_MAX * DATA_MAX];

	generator_matrix(code, matrix);
	multiply(&matrix[(size_t)code.data * code.data], code.data, code.parity, len, data, parity);
}

void cfs_ec_rebuild(enum cfs_pool_id pool, uint32_t len, const uint32_t *have_index,
		    const uint8_t *const *have, uint32_t want_index, uint8_t *out)
{
	const struct cfs_code code = cfs_pool_code(pool);
	const size_t k = code.data;
	uint8_t matrix[CFS_EC_WIDTH_MAX * DATA_MAX];
	uint8_t survivors[DATA_MAX * DATA_MAX], inverse[DATA_MAX * DATA_MAX];
	uint8_t row[DATA_MAX] = { 0 };
	int singular;

	CFS_ASSERT(want_index < code.data + code.parity);
	generator_matrix(code, matrix);
	for (size_t i = 0; i < k; i++) {
		CFS_ASSERT(have_index[i] < code.data + code.parity);
		memcpy(&survivors[i * k], &matrix[have_index[i] * k], k);
	}
	/* Any k distinct rows are independent, so only a repeated index can fail here. */
	singular = gf_invert_matrix(survivors, inverse, (int)k);
	CFS_ASSERT(!singular);

	/* The inverse gives the data from the survivors; the wanted row gives the fragment from it. */
	for (size_t i = 0; i < k; i++)
		for (size_t j = 0; j < k; j++)
			row[i] ^= gf_mul(matrix[want_index * k + j], inverse[j * k + i]);
	multiply(row, code.data, 1, len, have, &out);
}
