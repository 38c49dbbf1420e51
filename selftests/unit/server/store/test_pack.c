/* SPDX-License-Identifier: MIT */
/* lane: gate */
/*
 * Proves of short objects, which the cleaner puts side by side into one record: they take less room than before; each is read, also in
 * part, deleted, and moved again by itself; a start finds them by summary and by scanning, on zones as elsewhere; damage to one, or to the
 * record's table, takes no other with it, and is told by name.
 */
#include "selftests/unit/server/store/world.h"

#define MB (1u << 20)

/* whole sectors, blocks, and what lies beside them; the longest that is packed, and one that is not */
static const uint32_t lens[] = { 1,    511,  512,  513,	  3584,	 3585,	4095,  4096,
				 4097, 7680, 7681, 10000, 28672, 65535, 65536, 65537 };
#define N CFS_ARRAY_SIZE(lens)

static struct cfs_loc where(struct world *w, uint64_t n)
{
	struct cfs_oid oid = oid_of(n);
	struct cfs_loc loc;

	assert_true(cfs_index_get(w->st->index, &oid, &loc));
	return loc;
}

/* the first segment has them all and little else that lives: they are moved. What else there is has numbers from 100 on */
static void start(struct world *w)
{
	world_format(w, 32 * MB, MB, 0);
	cfs_crashdev_forget(w->cd);
	world_open(w);
	for (uint32_t i = 0; i < N; i++)
		assert_int_equal(put_obj(w, i, lens[i]), 0);
	for (uint64_t n = 100; n < 106; n++)
		assert_int_equal(put_obj(w, n, 120000), 0);
	for (uint64_t n = 100; n < 105; n++)
		assert_int_equal(del_obj(w, n), 0);
}

/* so many objects of 100000 bytes, until space is short, and all that is dead is cleaned away; then they are deleted, too */
static void squeeze(struct world *w)
{
	uint64_t n = 1000;

	while (!put_obj(w, n, 100000))
		n++;
	world_idle(w, 10000);
	while (n-- > 1000)
		assert_int_equal(del_obj(w, n), 0);
	world_idle(w, 10000);
}

static void check_all(struct world *w, uint32_t gone)
{
	struct cfs_store_stat s;
	uint64_t live = 0;

	for (uint32_t i = 0; i < N; i++) {
		int rc = gone >> i & 1 ? -ENOENT : 0;

		assert_int_equal(get_obj(w, i, lens[i]), rc);
		assert_int_equal(get_range(w, i, lens[i], lens[i] / 2, 1), rc);
		if (!rc) {
			struct cfs_loc loc = where(w, i);

			live += cfs_loc_blocks(w->st, &loc);
		}
	}
	live += cfs_new_blocks(120000);
	assert_int_equal(w->st->live, live);
	cfs_store_stat(w->st, &s);
	assert_int_equal(s.checksum_errors, 0);
}

static uint32_t errors;
static char texts[4096];

static void finding(void *arg, const struct cfs_store_finding *f)
{
	size_t at = strlen(texts);

	(void)arg;
	errors += f->error;
	snprintf(texts + at, sizeof(texts) - at, "%s\n", f->text);
}

static void check_device(struct world *w, uint32_t want)
{
	struct cfs_store_checked c;

	errors = 0;
	texts[0] = '\0';
	assert_int_equal(cfs_store_check(cfs_crashdev_dev(w->cd), finding, NULL, &c, w->err,
					 sizeof(w->err)),
			 0);
	if (errors != want)
		fail_msg("%u errors instead of %u:\n%s", errors, want, texts);
}

static void test_moved(void **state)
{
	uint64_t before, after;
	struct world w;
	uint32_t gone = 0;

	(void)state;
	start(&w);
	before = w.st->live;
	squeeze(&w);
	after = w.st->live;
	for (uint32_t i = 0; i < N; i++)
		assert_int_equal(!!where(&w, i).sector, lens[i] <= CFS_DISK_PACKED_MAX);
	assert_true(after + 4 <= before);
	check_all(&w, gone);
	for (int round = 0; round < 4; round++) {
		/* killed: the open segment is scanned; stopped: it has a summary */
		if (round % 2)
			world_stop(&w);
		else
			world_kill(&w);
		check_device(&w, 0);
		world_open(&w);
		check_all(&w, gone);
		/* deleted where they are: nothing else there goes with them, and they stay away */
		for (uint32_t i = (uint32_t)round; i < N; i += 5) {
			assert_int_equal(del_obj(&w, i), 0);
			gone |= 1u << i;
		}
		check_all(&w, gone);
		world_kill(&w);
		world_open(&w);
		check_all(&w, gone);
		squeeze(&w); /* and are moved once more */
		check_all(&w, gone);
	}
	world_end(&w);
}

static uint8_t *bytes_of(struct world *w, uint64_t n)
{
	struct cfs_loc loc = where(w, n);

	return cfs_crashdev_bytes(w->cd) + cfs_seg_off(w->st, loc.seg, loc.block) +
	       loc.sector * CFS_DISK_SECTOR;
}

/* No later record shows that the last pack was durable, so it looks torn. But its source is gone. */
static void rot_in_last_pack(void)
{
	const uint32_t kept = 13, victim = kept - 1;
	struct cfs_store_stat stat;
	struct cfs_loc last;
	uint32_t end;
	struct world w;

	start(&w);
	for (uint32_t i = kept; i < N; i++)
		assert_int_equal(del_obj(&w, i), 0);
	squeeze(&w);
	last = where(&w, victim);
	end = last.block + cfs_blocks_of((last.sector + cfs_packed_sectors(last.len)) * CFS_DISK_SECTOR);
	memset(cfs_crashdev_bytes(w.cd) + cfs_seg_off(w.st, last.seg, end), 0, (w.st->seg_blocks - end) * CFS_DISK_BLOCK);
	bytes_of(&w, victim)[CFS_DISK_SECTOR] ^= 4;
	for (int again = 0; again < 2; again++) {
		world_kill(&w);
		world_open(&w);
		cfs_store_stat(w.st, &stat);
		assert_true(again || stat.suspect);
		for (uint32_t i = 0; i < kept; i++)
			assert_int_equal(get_obj(&w, i, lens[i]) != 0, i == victim);
	}
	world_end(&w);
}

static void test_rot(void **state)
{
	struct cfs_loc first;
	struct world w;

	(void)state;
	for (int table = 0; table < 2; table++) {
		start(&w);
		squeeze(&w);
		assert_int_equal(w.st->segs[where(&w, 0).seg].state, CFS_SS_OPEN);
		bytes_of(&w, 7)[CFS_DISK_SECTOR + 4000] ^= 4; /* data */
		first = where(&w, 0);
		if (table) /* of the pack that begins where the first one is */
			cfs_crashdev_bytes(w.cd)[cfs_seg_off(w.st, first.seg, first.block) +
						 sizeof(struct cfs_disk_rec) + 50] ^= 1;
		else
			bytes_of(&w, 9)[90] ^= 1; /* header */
		world_kill(&w);
		check_device(&w, table ? 1 : 2);
		if (!table)
			assert_non_null(strstr(texts, "object 2.7: content"));
		for (int again = 0; again < 2; again++) {
			world_open(&w);
			for (uint32_t i = 0; i < N; i++)
				assert_int_equal(get_obj(&w, i, lens[i]),
						 i == 7 || (i == 9 && !table) ? -EBADMSG : 0);
			world_kill(&w);
		}
		world_open(&w);
		assert_int_equal(del_obj(&w, 7), 0);
		assert_int_equal(put_obj(&w, 7, lens[7]), 0);
		assert_int_equal(get_obj(&w, 7, lens[7]), 0);
		world_end(&w);
	}
	if (world_kind != ZONED)
		rot_in_last_pack();
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(test_moved),
					    cmocka_unit_test(test_rot) };
	int rc = 0;

	for (world_kind = PLAIN; world_kind <= ZONED; world_kind++)
		rc |= world_kind_wanted() ?
			      cmocka_run_group_tests_name(world_kind == ZONED ? "zoned" : "plain",
							  tests, NULL, NULL) :
			      0;
	return rc;
}
