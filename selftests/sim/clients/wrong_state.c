// SPDX-License-Identifier: MIT
/* wrong_state.c - see wrong_state.h. */
#include "selftests/sim/clients/wrong_state.h"

#include "base/hash.h"
#include "selftests/sim/clients/cluster.h"
#include "selftests/sim/clients/faults.h"
#include "selftests/sim/clients/shards.h"
#include "server/meta/db/checksum.h"

#include <limits.h>
#include <sys/mman.h>
#include <unistd.h>

#define BITS_MAX 4u
#define LOOK_NS SECOND
#define REBUILD_NS (5 * SECOND)
#define DETECTION_NS (200 * SECOND) /* several passes */

/* Of meta_i.h, which has another struct cfs_inode than the client. */
int cfs_ms_state_rd(struct cfs_meta *m, struct cfs_tx **ret_t);

static const struct cfs_meta *spoiled;
static uint64_t spoiled_ns;
static unsigned n_left;

bool wrong_state_is(const struct cfs_meta *meta)
{
	return meta == spoiled;
}

void wrong_state_forget(const struct cfs_meta *meta)
{
	if (meta == spoiled)
		spoiled = NULL;
}

/* Each type of record gets the same share, and the records of files a double one. */
static uint64_t draw_rank(const MDB_val *key, uint64_t salt)
{
	const uint8_t type = *(const uint8_t *)key->mv_data;
	const bool is_of_file = type >= CFS_KEY_INODE && type <= CFS_KEY_EXTENT;
	const uint64_t of_type = cfs_hash_u64(salt + type) >> 32 >> is_of_file;

	return of_type << 32 | pick(UINT32_MAX);
}

static void choose_record(const struct cfs_tx *t, MDB_val *ret_key, MDB_val *ret_value)
{
	const uint64_t salt = pick(UINT32_MAX);
	uint64_t best = UINT64_MAX;
	MDB_val key, value;

	for (MDB_cursor_op op = MDB_FIRST; !mdb_cursor_get(t->cur, &key, &value, op);
	     op = MDB_NEXT) {
		const uint64_t rank = draw_rank(&key, salt);

		if (rank < best && cfs_checksum_covers(&t->checksums_end, &key)) {
			best = rank;
			*ret_key = key;
			*ret_value = value;
		}
	}
}

/* LMDB's mapping is shared, so this changes the file. */
static void invert_bit(const MDB_val *bytes)
{
	const size_t page_bytes = (size_t)getpagesize();
	const unsigned bit = pick((unsigned)bytes->mv_size * CHAR_BIT);
	uint8_t *const at = (uint8_t *)bytes->mv_data + bit / CHAR_BIT;

	CFS_ASSERT(!mprotect(at - (uintptr_t)at % page_bytes, page_bytes, PROT_READ | PROT_WRITE));
	*at ^= 1u << bit % CHAR_BIT;
}

static void spoil(struct cfs_meta *meta)
{
	MDB_val key = { 0 }, value = { 0 };
	struct cfs_tx *t;

	if (!meta || !cluster_is_whole() || cfs_meta_settle(meta) || cfs_ms_state_rd(meta, &t) ||
	    !cfs_checksums_are_complete(&t->checksums_end))
		return;
	choose_record(t, &key, &value);
	if (!key.mv_size)
		return;
	note("a state gets a wrong bit in a record of type %#x", *(const uint8_t *)key.mv_data);
	invert_bit(one_in(4) ? &key : &value);
	reach(SAW_WRONG_STATE);
	spoiled = meta;
	spoiled_ns = now();
	n_left--;
}

/* The member may stop at any moment, so no other server fails meanwhile. */
static void step(void *arg)
{
	if (world.ending)
		return;
	if (!spoiled && n_left && one_in(8))
		spoil(shards_any_state());
	if (spoiled && now() > spoiled_ns + DETECTION_NS)
		fail("a member does not find the damage in its state");
	if (spoiled)
		faults_leader_changes(faults_last(LOOK_NS + REBUILD_NS));
	after(between(LOOK_NS / 2, LOOK_NS), step, arg);
}

void wrong_state_start(void)
{
	n_left = 1 + pick(BITS_MAX);
	step(NULL);
}
