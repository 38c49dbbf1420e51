/* SPDX-License-Identifier: MIT */
/* lane: gate */
/*
 * Proves: a store that version 3 of the format left behind, where no object has its tail in its header's block, is opened, read in whole
 * and in part, checked and cleaned; it goes on in new segments, and what is moved there gets its tail into the header block. Both as it was
 * closed and as it was killed, plain and on zones: selftests/golden/store_v3.txt, written by the last revision that had that version.
 */
#include "selftests/unit/server/store/world.h"

#include <limits.h>

#define MB (1u << 20)
#define IMAGES "selftests/golden/store_v3.txt"

/* in this order; the first segment was full after the tenth, then two were deleted */
static const struct {
	uint32_t len;
	bool deleted;
} old[] = {
	{ 300000, false }, { 10, false },    { 3584, false },	{ 3585, false },   { 4096, false },   { 5000, false },
	{ 70000, true },   { 65636, false }, { 28672, false },	{ 24575, false },  { 200000, false }, { 250000, false },
	{ 300000, false }, { 8000, false },  { 4097, true },	{ 61440, false },  { 12289, false },
};

/* what object n holds: little but zeros, so that the image is short */
static void thin(uint8_t *p, uint32_t len, uint64_t n)
{
	memset(p, 0, len);
	for (uint32_t at = 0; at < len; at += 32768)
		p[at] = (uint8_t)(1 + n + at / 32768);
	p[len - 1] = (uint8_t)(100 + n);
}

static void load(struct world *w, const char *name)
{
	const char *top = getenv("T_TOP");	/* the runner says where; by hand, start it at the top of the tree */
	char path[PATH_MAX], line[160], title[100];
	uint8_t *image;
	FILE *f;

	/* a device of the size and kind; what it is formatted with goes */
	world_format(w, 16 * MB, MB, 0);
	image = calloc(1, world_bytes(w));
	assert_non_null(image);
	snprintf(path, sizeof(path), "%s/" IMAGES, top ? top : ".");
	snprintf(title, sizeof(title), "[%s, %llu bytes]\n", name, (unsigned long long)world_bytes(w));
	f = fopen(path, "r");
	if (!f)
		fail_msg("%s: %s", path, strerror(errno));
	while (fgets(line, sizeof(line), f) && strcmp(line, title))
		;
	if (feof(f))
		fail_msg("no image %s", title);
	while (fgets(line, sizeof(line), f) && line[0] != '\n') {
		char *hex;
		uint64_t at = strtoull(line, &hex, 16);
		unsigned byte;

		for (hex++; sscanf(hex, "%2x", &byte) == 1; hex += 2)
			image[at++] = (uint8_t)byte;
	}
	fclose(f);
	world_swap(w, image, 1);
	free(image);
}

/* reads [off, off + len) of object n and compares what comes */
static int get_thin(struct world *w, uint64_t n, uint32_t off, uint32_t len)
{
	struct rd x = { .r = { .oid = oid_of(n), .off = off, .len = len, .done = rd_done } };
	uint8_t *want = malloc(old[n].len);

	thin(want, old[n].len, n);
	cfs_store_read(w->st, &x.r);
	while (!x.done)
		assert_true(cfs_crashdev_turn(w->cd));
	if (!x.err) {
		assert_int_equal(x.r.obj_len, old[n].len);
		assert_true(x.r.ret_off <= off && x.r.ret_off + x.r.ret_len >= off + len);
		assert_memory_equal(x.r.data, want + x.r.ret_off, x.r.ret_len);
		cfs_store_read_release(w->st, &x.r);
	}
	free(want);
	return x.err;
}

static void check_old(struct world *w)
{
	for (uint32_t i = 0; i < CFS_ARRAY_SIZE(old); i++) {
		assert_int_equal(get_thin(w, i, 0, old[i].len), old[i].deleted ? -ENOENT : 0);
		assert_int_equal(get_thin(w, i, old[i].len - 1, 1), old[i].deleted ? -ENOENT : 0);
	}
}

static void finding(void *arg, const struct cfs_store_finding *f)
{
	(void)arg;
	print_message("# %s\n", f->text);
}

static void check_device(struct world *w, uint64_t objects)
{
	struct cfs_store_checked c;

	assert_int_equal(cfs_store_check(cfs_crashdev_dev(w->cd), finding, NULL, &c, w->err, sizeof(w->err)), 0);
	assert_int_equal(c.errors, 0);
	if (objects)
		assert_int_equal(c.objects, objects);
}

/* blocks of what lives, as the segments count them, are those of the records */
static void check_live(struct world *w)
{
	uint32_t lens[64];
	struct cfs_oid oids[64];
	uint64_t cursor = 0, live = 0;
	int n;

	while ((n = cfs_store_list(w->st, &cursor, oids, lens, 64)) > 0)
		for (int i = 0; i < n; i++) {
			const struct cfs_disk_rec *rec;
			struct cfs_seg_id id;
			struct cfs_loc loc;

			assert_true(cfs_index_get(w->st->index, &oids[i], &loc));
			id = cfs_seg_ident(w->st, loc.seg);
			rec = cfs_obj_header(cfs_crashdev_bytes(w->cd) +
						     cfs_seg_off(w->st, loc.seg, loc.block),
					     &id, loc.block, loc.sector);
			assert_non_null(rec);
			if (!loc.sector)
				assert_int_equal(cfs_le32_to_cpu(rec->blocks),
						 cfs_loc_blocks(w->st, &loc));
			live += cfs_loc_blocks(w->st, &loc);
		}
	assert_int_equal(w->st->live, live);
}

static bool has_tails(struct world *w, uint64_t n)
{
	struct cfs_oid oid = oid_of(n);
	struct cfs_loc loc;

	assert_true(cfs_index_get(w->st->index, &oid, &loc));
	return w->st->segs[loc.seg].flags & CFS_SF_TAILS;
}

/* the segment that was open is not continued: what is left of it can be had by cleaning, also after the next start */
static void check_rest(struct world *w)
{
	struct cfs_oid oid = oid_of(CFS_ARRAY_SIZE(old) - 1);
	struct cfs_loc loc;

	assert_true(cfs_index_get(w->st->index, &oid, &loc));
	assert_int_equal(w->st->segs[loc.seg].state, CFS_SS_SEALED);
	assert_int_equal(w->st->segs[loc.seg].used, w->st->seg_blocks - CFS_DISK_SEG_HDR_BLOCKS);
	assert_true(w->st->reclaim > w->st->seg_blocks / 2);
}

static void live_on(const char *name)
{
	struct cfs_store_stat s;
	uint64_t n = 100, last;
	struct world w;

	load(&w, name);
	check_device(&w, CFS_ARRAY_SIZE(old));
	world_open(&w);
	check_old(&w);
	check_live(&w);
	check_rest(&w);
	for (uint32_t i = 0; i < CFS_ARRAY_SIZE(old); i++)
		assert_true(old[i].deleted || !has_tails(&w, i));
	assert_int_equal(put_obj(&w, 50, 5000), 0);
	assert_true(has_tails(&w, 50));
	/* no superblock is left that an older server would take */
	if (world_kind != ZONED)
		for (int i = 0; i < 2; i++)
			assert_int_equal(cfs_le32_to_cpu(((struct cfs_disk_super *)(void *)(cfs_crashdev_bytes(w.cd) +
								(i ? CFS_DISK_SB_OFF1 : CFS_DISK_SB_OFF0)))->version),
					 CFS_DISK_VERSION);
	world_kill(&w);
	check_device(&w, 0);
	world_open(&w);
	check_old(&w);
	check_live(&w);
	check_rest(&w);

	/* a part dies and the store fills up: what is left in the old segments is moved */
	assert_int_equal(del_obj(&w, 0), 0);
	assert_int_equal(del_obj(&w, 12), 0);
	while (!put_obj(&w, n, 100000 + (uint32_t)n))
		n++;
	world_idle(&w, 10000);
	for (uint32_t i = 0; i < CFS_ARRAY_SIZE(old); i++)
		if (!old[i].deleted && i != 0 && i != 12) {
			assert_true(has_tails(&w, i));
			assert_int_equal(get_thin(&w, i, 0, old[i].len), 0);
		}
	check_live(&w);
	world_stop(&w);
	check_device(&w, 0);
	world_open(&w);
	for (uint32_t i = 1; i < CFS_ARRAY_SIZE(old); i++)
		assert_int_equal(get_thin(&w, i, 0, old[i].len), old[i].deleted || i == 12 ? -ENOENT : 0);
	for (last = n, n = 100; n < last; n++)
		assert_int_equal(get_obj(&w, n, 100000 + (uint32_t)n), 0);
	check_live(&w);
	cfs_store_stat(w.st, &s);
	assert_int_equal(s.checksum_errors, 0);
	world_end(&w);
}

static void test_plain(void **state)
{
	(void)state;
	world_kind = PLAIN;
	live_on("plain, closed");
	live_on("plain, killed");
}

static void test_zoned(void **state)
{
	(void)state;
	world_kind = ZONED;
	live_on("zoned, closed");
	live_on("zoned, killed");
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(test_plain), cmocka_unit_test(test_zoned) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
