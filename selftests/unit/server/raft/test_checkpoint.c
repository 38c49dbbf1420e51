/* SPDX-License-Identifier: MIT */
/* lane: ci */
/*
 * Proves of checkpoints (server/raft/checkpoint.h), on the simulator's disk and a real store and
 * state: a copy of the state comes back key by key; taking goes on while entries are applied; old
 * copies, and halves of failed ones, disappear from the store while everybody else's objects stay;
 * rot and missing objects are found; a manifest of another cluster, shard or format is refused.
 */
#include "selftests/unit/server/meta/state_test.h"

#include "base/crc32c.h"
#include "server/raft/checkpoint.h"
#include "server/meta/file.h"
#include "server/meta/meta_i.h"
#include "server/meta/scrub.h"
#include "selftests/lib/sim/sim.h"

#define DISK_BYTES (512u << 20)

static struct cfs_sim *sim;
static struct cfs_sim_node *node;
static struct cfs_sim_disk *disk;
static struct cfs_dev *dev;
static struct cfs_store *store;
static struct cfs_ckpt *ck;
static struct state st;

static uint32_t chunk_bytes, segment_bytes = 8u << 20;
static bool done;
static int done_err;
static struct cfs_ckpt_manifest done_manifest;

static void on_done(void *arg, int err, const struct cfs_ckpt_manifest *m)
{
	assert_ptr_equal(arg, &st);
	assert_false(done);
	assert_true((err == 0) == (m != NULL));
	done = true;
	done_err = err;
	if (m)
		done_manifest = *m;
}

static bool is_done(void *arg)
{
	(void)arg;
	return done;
}

static int wait_done(void)
{
	assert_false(done);
	assert_true(
		cfs_sim_run_until(sim, is_done, NULL, cfs_sim_now(sim) + 600 * CFS_NSEC_PER_SEC));
	done = false;
	return done_err;
}

static void run_ms(uint64_t ms)
{
	cfs_sim_run(sim, cfs_sim_now(sim) + ms * CFS_NSEC_PER_MSEC);
}

static void make_ckpt(void)
{
	struct cfs_ckpt_params p = { .clock = cfs_sim_node_clock(node),
				     .store = store,
				     .target = 3,
				     .dir = st.dir,
				     .chunk_bytes = chunk_bytes,
				     .arg = &st };

	memcpy(p.cluster, state_cluster, 16);
	assert_int_equal(cfs_ckpt_create(&p, &ck), 0);
}

static int setup(void **state)
{
	struct cfs_format_params fp = { .target_id = 3, .segment_bytes = segment_bytes };
	struct cfs_store_params sp = { 0 };
	char err[256] = "";

	(void)state;
	done = false;
	memcpy(fp.cluster, state_cluster, 16);
	assert_int_equal(cfs_sim_create(11, NULL, &sim), 0);
	assert_int_equal(cfs_sim_node_create(sim, "a", &node), 0);
	assert_int_equal(cfs_sim_disk_create(node, DISK_BYTES, 4096, &disk), 0);
	assert_int_equal(cfs_sim_disk_open(disk, &dev), 0);
	assert_int_equal(cfs_store_format(dev, &fp, err, sizeof(err)), 0);
	sp.dev = dev;
	sp.clock = cfs_sim_node_clock(node);
	assert_int_equal(cfs_store_open(&sp, &store, err, sizeof(err)), 0);
	memset(&st, 0, sizeof(st));
	state_start(&st);
	make_ckpt();
	return 0;
}

static void stopped(void *arg)
{
	*(bool *)arg = true;
}

static int teardown(void **state)
{
	bool stop = false;

	(void)state;
	cfs_ckpt_cancel(ck);
	run_ms(1000);
	assert_false(cfs_ckpt_busy(ck));
	cfs_ckpt_destroy(ck);
	state_stop(&st);
	cfs_store_stop(store, stopped, &stop);
	run_ms(5000);
	assert_true(stop);
	cfs_store_close(store, true);
	cfs_dev_close(dev);
	cfs_sim_destroy(sim);
	return 0;
}

/* so much state that its copy takes several objects */
static void grow(unsigned inodes)
{
	static uint8_t value[3000];
	char name[32];

	for (unsigned i = 0; i < inodes; i++) {
		uint64_t ino;

		snprintf(name, sizeof(name), "f%llu-%u", (unsigned long long)st.index, i);
		ino = state_file(&st, CFS_INO_ROOT, name);
		memset(value, (int)i, sizeof(value));
		assert_int_equal(state_setxattr(&st, ino, "user.x", value, sizeof(value), 0), 0);
	}
}

static unsigned count_objects(uint64_t owner)
{
	struct cfs_oid oids[256];
	uint32_t lens[256];
	uint64_t cursor = 0;
	unsigned n = 0;
	int got;

	while ((got = cfs_store_list(store, &cursor, oids, lens, 256)) > 0)
		for (int i = 0; i < got; i++)
			n += cfs_le64_to_cpu(oids[i].owner) == owner;
	return n;
}

static bool written;

static void on_written(struct cfs_store_write *w, int err)
{
	(void)w;
	assert_int_equal(err, 0);
	written = true;
}

/* somebody else's object, with a name that could be a checkpoint's */
static void put_other(uint64_t seq)
{
	static uint8_t data[4096] __attribute__((aligned(4096)));
	uint32_t crc = cfs_crc32c(0, data, sizeof(data));
	struct cfs_store_write w = { .oid = { cfs_cpu_to_le64(5), cfs_cpu_to_le64(seq) },
				     .data = data,
				     .len = sizeof(data),
				     .n_crcs = 1,
				     .crcs = &crc,
				     .done = on_written };

	written = false;
	cfs_store_write(store, &w);
	run_ms(100);
	assert_true(written);
}

static int restore(const struct cfs_ckpt_manifest *m)
{
	cfs_ckpt_restore(ck, m, NULL, NULL, on_done);
	return wait_done();
}

static void there_and_back(void **state)
{
	struct cfs_ckpt_manifest m, checked;
	uint64_t before, after;
	const char *why;

	(void)state;
	grow(3000);
	assert_int_equal(cfs_meta_digest(st.m, &before), 0);
	cfs_ckpt_take(ck, st.m, on_done);
	assert_true(cfs_ckpt_busy(ck));
	assert_int_equal(wait_done(), 0);
	assert_false(cfs_ckpt_busy(ck));
	m = done_manifest;
	assert_int_equal(cfs_ckpt_manifest_check(&m, sizeof(m), state_cluster, 0, &checked, &why),
			 0);
	assert_true(cfs_le64_to_cpu(m.total) > 2ull * CFS_OBJECT_MAX);
	assert_int_equal(count_objects(CFS_OID_OWNER_META),
			 cfs_ckpt_objects(&m));
	assert_int_equal(cfs_le32_to_cpu(m.target), 3);

	uint64_t applied = cfs_meta_applied(st.m);

	grow(10);				/* what comes later is not in it */
	assert_int_equal(restore(&m), 0);
	cfs_meta_close(st.m);
	assert_int_equal(cfs_ckpt_swap(ck), 0);
	st.m = state_open_at(st.dir, 1 << 20);
	assert_int_equal(cfs_meta_applied(st.m), applied);
	assert_int_equal(cfs_meta_digest(st.m, &after), 0);
	assert_int_equal(after, before);
	state_check(&st);
}

/* Leaves a file that is mostly free pages, scattered among the used ones. */
static void grow_and_thin_out(unsigned files)
{
	static const uint8_t value[60000];
	char name[32];

	for (unsigned i = 0; i < files; i++) {
		snprintf(name, sizeof(name), "large%u", i);
		assert_int_equal(state_setxattr(&st, state_file(&st, CFS_INO_ROOT, name), "user.x", value, sizeof(value), 0), 0);
	}
	for (unsigned i = 0; i < files; i++) {
		snprintf(name, sizeof(name), "large%u", i);
		if (i % 8)
			assert_int_equal(state_remove(&st, CFS_INO_ROOT, name, false), 0);
	}
}

static void without_free_pages(void **state)
{
	struct cfs_meta_size size;
	uint64_t before, after;

	(void)state;
	grow_and_thin_out(640);
	size = cfs_meta_size(st.m);
	assert_true(size.file_bytes > 4 * size.used_bytes);
	assert_int_equal(cfs_meta_digest(st.m, &before), 0);
	cfs_ckpt_take_compact(ck, st.m, on_done);
	assert_int_equal(cfs_meta_shrink_begin(st.m), -EBUSY);
	grow(10);
	assert_int_equal(wait_done(), 0);
	assert_int_equal(cfs_le64_to_cpu(done_manifest.total), size.used_bytes);
	assert_int_equal(restore(&done_manifest), 0);
	cfs_meta_close(st.m);
	assert_int_equal(cfs_ckpt_swap(ck), 0);
	st.m = state_open_at(st.dir, 1 << 20);
	assert_int_equal(cfs_meta_digest(st.m, &after), 0);
	assert_int_equal(after, before);
	state_check(&st);
}

/* The copy reads through the map, so it fails rather than hold up the state. */
static void map_grows_during_copy(void **state)
{
	(void)state;
	grow(1000);
	cfs_ckpt_take_compact(ck, st.m, on_done);
	grow_and_thin_out(1200);
	assert_int_equal(wait_done(), -EIO);
	cfs_ckpt_take_compact(ck, st.m, on_done);
	assert_int_equal(wait_done(), 0);
}

/* Closing must end the copy wherever it is blocked. */
static void copy_is_abandoned(void **state)
{
	static uint8_t buf[CFS_CKPT_CHUNK_MAX];
	struct cfs_meta_image *image;

	(void)state;
	grow_and_thin_out(400);
	for (unsigned pages = 0; pages < 64; pages++) {
		assert_int_equal(cfs_meta_image_open_compact(st.m, &image), 0);
		assert_int_equal(cfs_meta_image_read(image, 0, buf, pages * 4096), 0);
		usleep(2000);
		cfs_meta_image_close(image);
	}
}

static int shrink_step(void)
{
	run_ms(10);
	return cfs_meta_shrink_step(st.m, cfs_sim_node_clock(node));
}

static bool has_copy(void)
{
	char path[sizeof(st.dir) + sizeof("/shrink.tmp")];

	snprintf(path, sizeof(path), "%s/shrink.tmp", st.dir);
	return !access(path, F_OK);
}

/* The scrub compares the records with the digest, which each write has changed. */
static void assert_no_change_is_lost(void)
{
	uint64_t before, after;

	assert_int_equal(cfs_meta_verify(st.m), 0);
	assert_int_equal(cfs_meta_digest(st.m, &before), 0);
	cfs_meta_close(st.m);
	assert_false(has_copy());
	st.m = state_open_at(st.dir, 1 << 20);
	assert_int_equal(cfs_meta_digest(st.m, &after), 0);
	assert_int_equal(after, before);
	state_check(&st);
}

/* Records appear, change and vanish between the steps, and another export sees them too. */
static void file_shrinks(void **state)
{
	static const uint8_t value[60000] = { 1 };
	struct cfs_records records = {};
	struct cfs_export *other;
	unsigned steps = 0;
	uint64_t applied;
	char name[32];
	int rc;

	(void)state;
	grow_and_thin_out(2400);
	assert_true(cfs_meta_size(st.m).used_bytes > 16 * CFS_MIB);
	assert_true(cfs_meta_can_shrink(st.m));
	assert_int_equal(cfs_meta_export_open(st.m, &other), 0);
	cfs_export_skip_scan(other);
	assert_int_equal(cfs_meta_shrink_begin(st.m), 0);
	do {
		snprintf(name, sizeof(name), "large%u", 8 * steps);
		assert_int_equal(state_remove(&st, CFS_INO_ROOT, name, false), 0);
		for (unsigned i = 0; i < 10; i++) {
			snprintf(name, sizeof(name), "new%u.%u", steps, i);
			assert_int_equal(state_setxattr(&st, state_file(&st, CFS_INO_ROOT, name), "user.x", value, sizeof(value), 0), 0);
		}
		assert_in_range(++steps, 1, 20);
		applied = cfs_meta_applied(st.m);
		rc = shrink_step();
	} while (rc == -EAGAIN);
	assert_int_equal(rc, 0);
	assert_true(cfs_meta_size(st.m).file_bytes < cfs_meta_size(st.m).used_bytes + CFS_MIB);
	assert_false(cfs_meta_can_shrink(st.m));
	assert_int_equal(cfs_meta_export_changes(st.m, other, &records, SIZE_MAX), 0);
	assert_true(records.len > steps * 10 * sizeof(value));
	cfs_export_close(other);
	free(records.bytes);
	assert_no_change_is_lost();
	assert_int_equal(cfs_meta_applied(st.m), applied);
}

/* Each time, a job is still under way. */
static void shrink_is_cancelled(void **state)
{
	(void)state;
	grow_and_thin_out(800);
	assert_int_equal(cfs_meta_shrink_begin(st.m), 0);
	assert_int_equal(shrink_step(), -EAGAIN);
	assert_true(has_copy());
	cfs_ckpt_take_compact(ck, st.m, on_done);
	assert_false(has_copy());
	assert_int_equal(wait_done(), 0);
	assert_int_equal(shrink_step(), -ECANCELED);

	assert_int_equal(cfs_meta_shrink_begin(st.m), 0);
	assert_int_equal(shrink_step(), -EAGAIN);
	assert_no_change_is_lost();
	assert_int_equal(shrink_step(), -ECANCELED);
	assert_true(cfs_meta_can_shrink(st.m));
}

static void full_directory_ends_shrink(void **state)
{
	(void)state;
	grow_and_thin_out(800);
	assert_int_equal(cfs_meta_shrink_begin(st.m), 0);
	assert_int_equal(shrink_step(), -EAGAIN);
	st.m->db.room_low = true;
	assert_int_equal(state_remove(&st, CFS_INO_ROOT, "large0", false), 0);
	assert_int_equal(shrink_step(), -ECANCELED);
	assert_no_change_is_lost();
}

static void while_applying(void **state)
{
	uint64_t at;

	(void)state;
	grow(2000);
	at = cfs_meta_applied(st.m);
	cfs_ckpt_take(ck, st.m, on_done);
	while (!done) {
		grow(1);
		run_ms(1);
	}
	done = false;
	assert_int_equal(done_err, 0);
	assert_int_equal(restore(&done_manifest), 0);
	cfs_meta_close(st.m);
	assert_int_equal(cfs_ckpt_swap(ck), 0);
	st.m = state_open_at(st.dir, 1 << 20);
	assert_true(cfs_meta_applied(st.m) >= at);
	state_check(&st);
}

static void old_ones_go(void **state)
{
	struct cfs_ckpt_manifest first, second;
	unsigned n;

	(void)state;
	grow(2000);
	cfs_ckpt_take(ck, st.m, on_done);
	assert_int_equal(wait_done(), 0);
	first = done_manifest;
	n = count_objects(CFS_OID_OWNER_META);
	for (unsigned i = 0; i < n; i++)
		put_other(cfs_le64_to_cpu(first.first_seq) + i);
	cfs_ckpt_keep(ck, &first);
	run_ms(2000);
	assert_int_equal(count_objects(CFS_OID_OWNER_META), n);
	grow(10);
	cfs_ckpt_take(ck, st.m, on_done);
	assert_int_equal(wait_done(), 0);
	second = done_manifest;
	assert_true(second.first_seq != first.first_seq);
	run_ms(2000);
	assert_true(count_objects(CFS_OID_OWNER_META) >
		    n); /* both, until the second one is what counts */
	cfs_ckpt_keep(ck, &second);
	run_ms(2000);
	assert_int_equal(count_objects(CFS_OID_OWNER_META),
			 cfs_ckpt_objects(&second));
	assert_int_equal(count_objects(5), n);
	assert_int_equal(restore(&second), 0);
	assert_int_not_equal(restore(&first), 0);

	/* what a server that was killed left behind goes at the next start */
	cfs_ckpt_take(ck, st.m, on_done);
	assert_int_equal(wait_done(), 0);
	n = count_objects(CFS_OID_OWNER_META);
	cfs_ckpt_cancel(ck);
	cfs_ckpt_destroy(ck);
	make_ckpt();
	cfs_ckpt_keep(ck, &second);
	run_ms(3000);
	assert_true(count_objects(CFS_OID_OWNER_META) < n);
	assert_int_equal(restore(&second), 0);
}

/* a large state is not written again for little log, of many small entries either; nor is more to be applied than an eighth of it */
static void pace(void **state)
{
	struct cfs_ckpt_pace p;

	(void)state;
	for (uint64_t size = CFS_GIB; size <= 1024 * CFS_GIB; size *= 2) {
		cfs_ckpt_pace(size, 0, &p);
		assert_int_equal(p.log_bytes, size / 8);
		assert_true(p.log_entries * 128 >= p.log_bytes);
		assert_int_equal(p.journal_bytes, size);
		cfs_ckpt_pace(size, CFS_MIB, &p);	/* the user wants it so */
		assert_int_equal(p.log_bytes, CFS_MIB);
	}
	cfs_ckpt_pace(0, 0, &p);
	assert_true(p.log_bytes > 0 && p.log_entries > 0 && p.journal_bytes > 0);
}

/* a deletion fails; the copies that it left behind go later, in the same life */
static void failed_deletion(void **state)
{
	struct cfs_ckpt_manifest m;
	unsigned n;

	(void)state;
	grow(300);
	for (int i = 0; i < 2; i++) {
		cfs_ckpt_take(ck, st.m, on_done);
		assert_int_equal(wait_done(), 0);
		m = done_manifest;
		if (i)
			cfs_sim_disk_faults(disk, &(struct cfs_sim_faults){ .full = true });
		cfs_ckpt_keep(ck, &m);
		run_ms(1000);
	}
	n = (unsigned)(cfs_ckpt_objects(&m));
	assert_true(count_objects(CFS_OID_OWNER_META) > n);
	cfs_sim_disk_faults(disk, &(struct cfs_sim_faults){ 0 });
	run_ms(10000);
	assert_int_equal(count_objects(CFS_OID_OWNER_META), n);
}

/* the scan that follows a start is still going on when a checkpoint is complete and its manifest is not */
static void waiting_for_its_manifest(void **state)
{
	struct cfs_ckpt_manifest second;
	unsigned n;

	(void)state;
	grow(300);
	cfs_ckpt_take(ck, st.m, on_done);
	while (!done)			/* nothing else gets time */
		assert_true(cfs_sim_step(sim));
	done = false;
	assert_int_equal(done_err, 0);
	n = count_objects(CFS_OID_OWNER_META);
	assert_true(n > 0);
	cfs_ckpt_keep(ck, NULL);
	run_ms(2000);
	assert_int_equal(count_objects(CFS_OID_OWNER_META), n);

	/* it never gets one: the next one takes its place */
	cfs_ckpt_take(ck, st.m, on_done);
	assert_int_equal(wait_done(), 0);
	second = done_manifest;
	cfs_ckpt_keep(ck, &second);
	run_ms(2000);
	assert_int_equal(count_objects(CFS_OID_OWNER_META),
			 cfs_ckpt_objects(&second));
}

static void failed_halves_go(void **state)
{
	struct cfs_ckpt_manifest good;
	unsigned n;

	(void)state;
	grow(2500);
	cfs_ckpt_take(ck, st.m, on_done);
	assert_int_equal(wait_done(), 0);
	good = done_manifest;
	cfs_ckpt_keep(ck, &good);
	run_ms(1000);
	n = count_objects(CFS_OID_OWNER_META);
	grow(1000);
	cfs_ckpt_take(ck, st.m, on_done);
	while (count_objects(CFS_OID_OWNER_META) == n)
		assert_true(cfs_sim_step(sim));
	cfs_ckpt_cancel(ck);			/* as a stop does */
	assert_int_equal(wait_done(), -ECANCELED);
	cfs_ckpt_destroy(ck);
	make_ckpt();
	cfs_ckpt_keep(ck, &good);
	run_ms(3000);
	assert_int_equal(count_objects(CFS_OID_OWNER_META), n);
	assert_int_equal(restore(&good), 0);
}

/* find the copy of a page of the state on the disk, and spoil it */
static void rot_is_found(void **state)
{
	struct cfs_ckpt_manifest m;
	const uint8_t *bytes;
	static uint8_t needle[3000];
	uint8_t *at;

	(void)state;
	grow(1500);
	memset(needle, 77, sizeof(needle));
	cfs_ckpt_take(ck, st.m, on_done);
	assert_int_equal(wait_done(), 0);
	m = done_manifest;
	run_ms(1000);
	bytes = cfs_sim_disk_bytes(disk);
	at = memmem(bytes, DISK_BYTES, needle, sizeof(needle));
	assert_non_null(at);
	for (; at;
	     at = memmem(at + 1, (size_t)(bytes + DISK_BYTES - at - 1), needle, sizeof(needle)))
		cfs_sim_disk_rot(disk, (uint64_t)(at - bytes), 1000, 1);
	assert_int_equal(restore(&m), -EBADMSG);
	m.total = cfs_cpu_to_le64(cfs_le64_to_cpu(m.total) + CFS_OBJECT_MAX);
	assert_int_not_equal(restore(&m), 0);
}

static void manifests(void **state)
{
	struct cfs_ckpt_manifest m, out;
	const char *why;

	(void)state;
	cfs_ckpt_take(ck, st.m, on_done);
	assert_int_equal(wait_done(), 0);
	for (unsigned i = 0; i < 7; i++) {
		size_t len = sizeof(m);

		m = done_manifest;
		switch (i) {
		case 0: len--; break;
		case 1: m.magic ^= 1; break;
		case 2: m.version ^= 4; break;
		case 3: m.cluster[3] ^= 1; break;
		case 4: m.shard ^= 1; break;
		case 5: m.total = 0; break;
		case 6: m.total = cfs_cpu_to_le64(CFS_CKPT_BYTES_MAX + 1); break;
		}
		assert_int_equal(cfs_ckpt_manifest_check(&m, len, state_cluster, 0, &out, &why),
				 -EUCLEAN);
		assert_non_null(why);
	}
	m = done_manifest;
	m.crc ^= 1;
	assert_int_equal(restore(&m), -EBADMSG);
}

static struct cfs_ckpt_manifest take_and_keep(void)
{
	cfs_ckpt_take(ck, st.m, on_done);
	assert_int_equal(wait_done(), 0);
	cfs_ckpt_keep(ck, &done_manifest);
	run_ms(2000);
	assert_int_equal(count_objects(CFS_OID_OWNER_META), cfs_ckpt_objects(&done_manifest));
	return done_manifest;
}

static uint64_t bytes_written(void)
{
	struct cfs_store_stat s;

	cfs_store_stat(store, &s);
	return s.bytes_written_total;
}

static void expect_restores(struct cfs_ckpt_manifest m)
{
	uint64_t before, after;

	assert_int_equal(cfs_meta_digest(st.m, &before), 0);
	assert_int_equal(restore(&m), 0);
	cfs_meta_close(st.m);
	assert_int_equal(cfs_ckpt_swap(ck), 0);
	st.m = state_open_at(st.dir, 1 << 20);
	assert_int_equal(cfs_meta_digest(st.m, &after), 0);
	assert_int_equal(after, before);
}

static int setup_small(void **state)
{
	segment_bytes = 1u << 20;
	return setup(state);
}

static int setup_tiny_chunks(void **state)
{
	chunk_bytes = CFS_CKPT_CHUNK_MIN;
	return setup(state);
}

/* also after a restart; a chunk that has rotted unnoticed is written again */
static void unchanged_chunks_are_shared(void **state)
{
	const uint8_t *bytes = cfs_sim_disk_bytes(disk), *at;
	struct cfs_ckpt_manifest m;
	uint8_t needle[3000];
	uint64_t before;

	(void)state;
	grow(chunk_bytes ? 250 : 2000);
	m = take_and_keep();
	cfs_ckpt_destroy(ck);
	make_ckpt();
	cfs_ckpt_keep(ck, &m);
	grow(1);
	before = bytes_written();
	m = take_and_keep();
	assert_true(bytes_written() - before < cfs_le64_to_cpu(m.total) / 2);
	memset(needle, 77, sizeof(needle));
	at = memmem(bytes, DISK_BYTES, needle, sizeof(needle));
	assert_non_null(at);
	cfs_sim_disk_rot(disk, (uint64_t)(at - bytes), 1000, 1);
	expect_restores(take_and_keep());
}

static void manifest_of_a_terabyte(void **state)
{
	struct cfs_ckpt_manifest m, out;
	const char *why;

	(void)state;
	m = take_and_keep();
	m.total = cfs_cpu_to_le64(1024 * CFS_GIB);
	assert_int_equal(cfs_ckpt_manifest_check(&m, sizeof(m), state_cluster, 0, &out, &why), 0);
	assert_int_equal(cfs_ckpt_objects(&m), (4u << 20) + 384);
	m.chunk_bytes = 0;
	assert_int_equal(cfs_ckpt_manifest_check(&m, sizeof(m), state_cluster, 0, &out, &why), -EUCLEAN);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(there_and_back, setup, teardown),
		cmocka_unit_test_setup_teardown(without_free_pages, setup, teardown),
		cmocka_unit_test_setup_teardown(map_grows_during_copy, setup, teardown),
		cmocka_unit_test_setup_teardown(copy_is_abandoned, setup, teardown),
		cmocka_unit_test_setup_teardown(file_shrinks, setup, teardown),
		cmocka_unit_test_setup_teardown(shrink_is_cancelled, setup, teardown),
		cmocka_unit_test_setup_teardown(full_directory_ends_shrink, setup, teardown),
		cmocka_unit_test_setup_teardown(while_applying, setup, teardown),
		cmocka_unit_test_setup_teardown(old_ones_go, setup, teardown),
		cmocka_unit_test_setup_teardown(waiting_for_its_manifest, setup, teardown),
		cmocka_unit_test_setup_teardown(failed_halves_go, setup, teardown),
		cmocka_unit_test_setup_teardown(failed_deletion, setup, teardown),
		cmocka_unit_test(pace),
		cmocka_unit_test_setup_teardown(rot_is_found, setup, teardown),
		cmocka_unit_test_setup_teardown(manifests, setup, teardown),
		cmocka_unit_test_setup_teardown(manifest_of_a_terabyte, setup, teardown),
		cmocka_unit_test_setup_teardown(unchanged_chunks_are_shared, setup_small, teardown),
		cmocka_unit_test_setup_teardown(unchanged_chunks_are_shared, setup_tiny_chunks, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
