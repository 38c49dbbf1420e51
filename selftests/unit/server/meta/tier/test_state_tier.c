// SPDX-License-Identifier: MIT
/* lane: gate */
/* CFS_LOG_TIER: holds, pins and refusals, random histories, and golden vectors of its records. */
#include "selftests/unit/server/meta/state_test.h"

#include "base/rng.h"
#include "server/meta/db/keys.h"
#include "server/meta/objects.h"
#include "server/meta/tier/tier.h"

#include <linux/falloc.h>

#include "selftests/lib/c/search_seed.h"

#define FILES 6u
#define OBJECT_BYTES 8192u

static struct state s;
static uint64_t last_object, last_blob;

static uint32_t log_tier(enum cfs_tier_action action, uint64_t id, uint64_t value,
			 const void *items, size_t len)
{
	static uint8_t body[4096];
	const struct cfs_tier_log head = { .action = cfs_cpu_to_le32(action),
					   .id = cfs_cpu_to_le64(id),
					   .value = cfs_cpu_to_le64(value) };

	memcpy(body, &head, sizeof(head));
	if (len)
		memcpy(body + sizeof(head), items, len);
	return state_apply(&s, CFS_LOG_TIER, 0, CFS_SLOT_NONE, 0, body, sizeof(head) + len);
}

static struct cfs_oid oid_of(uint64_t object)
{
	return (struct cfs_oid){ cfs_cpu_to_le64(s.session), cfs_cpu_to_le64(object) };
}

static void plain(enum cfs_tier_action action, uint64_t value)
{
	assert_int_equal(log_tier(action, 0, value, NULL, 0), 0);
}

static void on_object(enum cfs_tier_action action, uint64_t object)
{
	const struct cfs_oid oid = oid_of(object);

	assert_int_equal(log_tier(action, 0, 0, &oid, sizeof(oid)), 0);
}

static void on_file(enum cfs_tier_action action, uint64_t ino)
{
	const struct cfs_tier_range range = { .ino = cfs_cpu_to_le64(ino) };

	assert_int_equal(log_tier(action, 0, 0, &range, sizeof(range)), 0);
}

static uint64_t blob_id(uint64_t number)
{
	return cfs_meta_tier(s.m)->epoch << CFS_TIER_EPOCH_SHIFT | number;
}

static uint32_t add_blob(uint64_t id, uint64_t first, unsigned count)
{
	struct cfs_tier_placed items[4];

	for (unsigned i = 0; i < count; i++)
		items[i] = (struct cfs_tier_placed){
			.oid = oid_of(first + i), .offset = cfs_cpu_to_le32(100 + i * OBJECT_BYTES)
		};
	return log_tier(CFS_TIER_BLOB, id, 100 + count * OBJECT_BYTES, items,
			count * sizeof(items[0]));
}

static uint64_t write_at(uint64_t ino, uint64_t off)
{
	const struct ext e = { .off = off, .len = OBJECT_BYTES, .seq = ++last_object };

	assert_int_equal(state_commit(&s, ino, 0, 0, &e, 1), 0);
	return e.seq;
}

/* len 0: it is dead. */
static struct cfs_tier_object look(uint64_t object)
{
	const struct cfs_oid oid = oid_of(object);
	struct cfs_tier_object o;

	return cfs_meta_tier_object(s.m, &oid, &o) ? (struct cfs_tier_object){ .len = 0 } : o;
}

static void delete_dead(unsigned max)
{
	const struct cfs_time never = { .sec = cfs_cpu_to_le64(INT64_MAX) };
	struct cfs_dead dead;

	while (max-- && cfs_meta_dead(s.m, 0, &never, &dead, 1) == 1) {
		const cfs_le64 key = cfs_cpu_to_le64(dead.key);

		assert_int_equal(state_apply(&s, CFS_LOG_DEAD_DONE, 0, CFS_SLOT_NONE, 0, &key,
					     sizeof(key)),
				 0);
	}
}

static int begin(void **unused)
{
	(void)unused;
	last_object = last_blob = 0;
	state_start(&s);
	return 0;
}

static int begin_at_level_1(void **unused)
{
	state_log_version = CFS_LOG_VERSION_LEVEL_1;
	return begin(unused);
}

static int end(void **unused)
{
	(void)unused;
	state_stop(&s);
	return 0;
}

static void test_flash_copies_outlive_the_upload(void **unused)
{
	const uint64_t object = write_at(state_file(&s, CFS_INO_ROOT, "f"), 0);
	const struct cfs_oid oid = oid_of(object);
	uint64_t stale;

	(void)unused;
	assert_int_equal(log_tier(CFS_TIER_ADOPT, 0, 0, NULL, 0), EPERM);
	plain(CFS_TIER_LEAD, 0);
	plain(CFS_TIER_ADOPT, 0);
	on_object(CFS_TIER_DEMOTE, object);
	on_object(CFS_TIER_LOST, object);
	stale = blob_id(1);
	plain(CFS_TIER_LEAD, 0);
	assert_int_equal(add_blob(stale, object, 1), EPERM);
	assert_int_equal(look(object).residence, CFS_LOCAL);
	assert_int_equal(state_stat(&s).dead_objects, 0);

	assert_int_equal(add_blob(blob_id(1), object, 1), 0);
	assert_int_equal(add_blob(blob_id(1), object, 1), EPERM);
	assert_int_equal(look(object).residence, CFS_EVICTING);
	delete_dead(1);
	assert_int_equal(cfs_meta_object_state(s.m, &oid), CFS_OBJECT_EVICTED);
}

static void test_hold(void **unused)
{
	const uint64_t ino = state_file(&s, CFS_INO_ROOT, "f");
	uint64_t uploaded, released, later;
	struct cfs_blob blob;

	(void)unused;
	plain(CFS_TIER_LEAD, 0);
	plain(CFS_TIER_ADOPT, 0);
	uploaded = write_at(ino, 0);
	released = write_at(ino, OBJECT_BYTES);
	plain(CFS_TIER_HOLD, cfs_meta_tier(s.m)->next_ticket);
	later = write_at(ino, 0);
	assert_int_equal(state_truncate(&s, ino, 0), 0);
	plain(CFS_TIER_RELEASE, 0);
	assert_int_equal(look(uploaded).queue, CFS_QUEUE_HELD);
	assert_int_equal(look(released).queue, CFS_QUEUE_HELD);
	assert_int_equal(look(later).len, 0);

	assert_int_equal(add_blob(blob_id(1), uploaded, 1), 0);
	assert_int_equal(look(uploaded).len, 0);
	assert_int_equal(cfs_meta_blob(s.m, blob_id(1), &blob), 0);
	assert_int_equal(blob.list, CFS_BLOBS_DEAD);
	assert_int_equal(blob.since_index, s.index);
	plain(CFS_TIER_LEAD, 0);
	plain(CFS_TIER_RELEASE, 0);
	assert_int_equal(state_stat(&s).dead_objects, 3);
}

static void test_shared_pin(void **unused)
{
	const uint64_t a = state_file(&s, CFS_INO_ROOT, "a"), b = state_file(&s, CFS_INO_ROOT, "b");
	const uint64_t object = write_at(a, 0);
	uint64_t copied;

	(void)unused;
	plain(CFS_TIER_LEAD, 0);
	on_file(CFS_TIER_PIN, a);
	on_file(CFS_TIER_PIN, b);
	plain(CFS_TIER_ADOPT, 0);
	assert_int_equal(state_copy(&s, a, 0, b, 0, OBJECT_BYTES, &copied), 0);
	assert_int_equal(add_blob(blob_id(1), object, 1), 0);
	on_file(CFS_TIER_UNPIN, a);
	on_object(CFS_TIER_DEMOTE, object);
	assert_int_equal(look(object).residence, CFS_CACHED);
	assert_int_equal(state_remove(&s, CFS_INO_ROOT, "b", false), 0);
	on_object(CFS_TIER_DEMOTE, object);
	assert_int_equal(look(object).residence, CFS_EVICTING);
}

static void change_file(struct cfs_rng *rng, const uint64_t *files)
{
	const uint64_t ino = files[cfs_rng_below(rng, FILES)];
	const uint64_t off = cfs_rng_below(rng, 24) * (OBJECT_BYTES / 4);
	uint64_t copied;

	switch (cfs_rng_below(rng, 10)) {
	case 0:
		assert_int_equal(state_truncate(&s, ino, off), 0);
		break;
	case 1:
		assert_int_equal(state_fallocate(&s, ino,
						 FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, off,
						 1000),
				 0);
		break;
	case 2:
		state_copy(&s, files[cfs_rng_below(rng, FILES)], 0, ino, off, 20000, &copied);
		break;
	case 3:
	case 4:
		on_file(cfs_rng_below(rng, 3) ? CFS_TIER_UNPIN : CFS_TIER_PIN, ino);
		break;
	default:
		write_at(ino, off);
	}
}

static void change_tier(struct cfs_rng *rng)
{
	static const enum cfs_tier_action actions[] = { CFS_TIER_TOUCH,	   CFS_TIER_DEMOTE,
							CFS_TIER_DEMOTE,   CFS_TIER_WANT,
							CFS_TIER_PROMOTED, CFS_TIER_LOST };
	const uint64_t object =
		last_object - cfs_rng_below(rng, cfs_min(last_object + 1, (uint64_t)30));
	const cfs_le64 blob = cfs_cpu_to_le64(blob_id(cfs_rng_below(rng, last_blob + 1)));

	switch (cfs_rng_below(rng, 12)) {
	case 0:
	case 1:
		assert_int_equal(add_blob(blob_id(++last_blob), object, 4), 0);
		break;
	case 2:
		plain(CFS_TIER_HOLD, cfs_rng_below(rng, 2) * cfs_meta_tier(s.m)->next_ticket);
		break;
	case 3:
		plain(CFS_TIER_RELEASE, 0);
		assert_int_equal(state_apply(&s, CFS_LOG_PURGE, 0, CFS_SLOT_NONE, 0, NULL, 0), 0);
		break;
	case 4:
		assert_int_equal(log_tier(cfs_rng_below(rng, 4) ? CFS_TIER_DELETED :
								  CFS_TIER_DAMAGED,
					  0, 0, &blob, sizeof(blob)),
				 0);
		break;
	case 5:
		delete_dead(8);
		break;
	default:
		on_object(actions[cfs_rng_below(rng, CFS_ARRAY_SIZE(actions))], object);
	}
}

/* Entries free few extents, so that PURGE and new extent maps take part. */
static void test_random(void **unused)
{
	const struct cfs_s3_state *tier;
	uint64_t files[FILES];
	struct cfs_rng rng;

	state_entry_extents = 3;
	begin(unused);
	tier = cfs_meta_tier(s.m);
	cfs_rng_seed(&rng, search_seed ?: 1);
	for (unsigned i = 0; i < FILES; i++)
		files[i] = state_file(&s, CFS_INO_ROOT, (char[]){ (char)('a' + i), 0 });
	plain(CFS_TIER_LEAD, 0);
	plain(CFS_TIER_ADOPT, 0);
	for (unsigned step = 0; step < 3000; step++) {
		if (cfs_rng_below(&rng, 3))
			change_tier(&rng);
		else
			change_file(&rng, files);
		if (step % 10 == 0)
			state_check(&s);
	}
	assert_true(search_seed || tier->residences[CFS_EVICTED].objects);
	for (unsigned i = 0; i < FILES; i++)
		assert_int_equal(state_truncate(&s, files[i], 0), 0);
	while (cfs_meta_purge_pending(s.m))
		assert_int_equal(state_apply(&s, CFS_LOG_PURGE, 0, CFS_SLOT_NONE, 0, NULL, 0), 0);
	plain(CFS_TIER_HOLD, 0);
	plain(CFS_TIER_RELEASE, 0);
	assert_int_equal(cfs_meta_objects_live(s.m) + tier->pinned.objects, 0);
	assert_int_equal(tier->blobs[CFS_BLOBS_DEAD] * (100 + 4 * OBJECT_BYTES), tier->blob_bytes);
	state_entry_extents = 0;
}

/* Covers the bytes of every key and record of the tier, and the numbers of its actions. */
static void test_golden(void **unused)
{
	const uint64_t ino = state_file(&s, CFS_INO_ROOT, "f");
	const uint64_t pinned = state_file(&s, CFS_INO_ROOT, "p");
	uint64_t digest;

	(void)unused;
	assert_int_equal(CFS_TIER_LOST, 15);
	plain(CFS_TIER_LEAD, 0);
	for (unsigned i = 0; i < 4; i++)
		write_at(ino, (uint64_t)i * OBJECT_BYTES);
	assert_int_equal(add_blob(blob_id(1), 1, 4), 0);
	assert_int_equal(state_truncate(&s, ino, 2ULL * OBJECT_BYTES), 0);
	on_object(CFS_TIER_DEMOTE, 1);
	on_file(CFS_TIER_PIN, pinned);
	write_at(pinned, 0);
	assert_int_equal(log_tier(CFS_TIER_POINT, blob_id(2), 5, NULL, 0), 0);
	assert_int_equal(cfs_meta_digest(s.m, &digest), 0);
	assert_int_equal(digest, 0xe62b93c5458d59a2);
}

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(test_flash_copies_outlive_the_upload, begin, end),
		cmocka_unit_test_setup_teardown(test_hold, begin, end),
		cmocka_unit_test_setup_teardown(test_shared_pin, begin, end),
		cmocka_unit_test_teardown(test_random, end),
		cmocka_unit_test_setup_teardown(test_golden, begin_at_level_1, end),
	};

	search_select(argc, argv, "test_random");
	return cmocka_run_group_tests(tests, NULL, NULL);
}
