/* SPDX-License-Identifier: MIT */
/* lane: ci */
/*
 * Proves what compacting rests on: RELOCATE changes no byte and no attribute of a file, whatever
 * was written, copied or cut off since its pieces were read, against a byte-by-byte model; objects
 * die exactly when nothing refers to them, an unused new one too; an object of an earlier mover
 * never comes into a file; a file becomes due when its objects hold much more than its bytes, and
 * stays so when more is written over while it is looked at.
 */
#include "selftests/unit/server/meta/state_test.h"
#include "server/meta/objects.h"
#include "server/meta/retention.h"

#include "base/rng.h"
#include "server/meta/meta_i.h"
#include "selftests/lib/c/search_seed.h"

#define ROOT CFS_INO_ROOT
#define SIZE 6000u
#define OBJECTS 8192u
#define FILES 3u

/* ---- objects as a store would have them, and files as a reader sees them ----- */
struct object {
	struct cfs_oid oid;
	uint32_t len;
	uint8_t *bytes;
};

static struct object objects[OBJECTS];
static unsigned n_objects;
static uint8_t model[FILES][SIZE];
static uint64_t inos[FILES];
static struct cfs_rng rng;

static unsigned pick(unsigned n)
{
	return (unsigned)cfs_rng_below(&rng, n);
}

static struct object *object_new(uint64_t owner, uint32_t len)
{
	struct object *o = &objects[n_objects];

	assert_true(n_objects < OBJECTS);
	o->oid = (struct cfs_oid){ cfs_cpu_to_le64(owner), cfs_cpu_to_le64(++n_objects) };
	o->len = len;
	o->bytes = malloc(len);
	assert_non_null(o->bytes);
	return o;
}

static struct object *object_of(const struct cfs_oid *oid)
{
	uint64_t i = cfs_le64_to_cpu(oid->seq) - 1;

	assert_true(i < n_objects && !memcmp(&objects[i].oid, oid, sizeof(*oid)));
	return &objects[i];
}

static void objects_free(void)
{
	while (n_objects)
		free(objects[--n_objects].bytes);
}

static void compare(struct state *s, unsigned f)
{
	uint8_t have[SIZE] = { 0 };
	struct cfs_extent x[1024];
	int n = cfs_meta_file_extents(s->m, inos[f], 0, x, CFS_ARRAY_SIZE(x));

	assert_in_range(n, 0, CFS_ARRAY_SIZE(x) - 1);
	for (int i = 0; i < n; i++)
		if (!x[i].flags)	/* unwritten ones read as zeros */
			memcpy(have + cfs_le64_to_cpu(x[i].file_off),
			       object_of(&x[i].oid)->bytes + cfs_le32_to_cpu(x[i].obj_off),
			       cfs_le32_to_cpu(x[i].len));
	assert_memory_equal(have, model[f], SIZE);
}

/* ---- what files go through --------------------------------------------------- */
static void write_some(struct state *s, unsigned f)
{
	struct ext e[8];
	uint32_t n = 1 + pick(CFS_ARRAY_SIZE(e)), len = 0;
	struct object *o;

	for (uint32_t i = 0; i < n; i++) {
		e[i] = (struct ext){ .off = pick(SIZE - 100),
				     .len = 1 + pick(100),
				     .obj_off = len,
				     .seq = n_objects + 1 };
		len += e[i].len;
	}
	o = object_new(s->session, len);
	for (uint32_t i = 0; i < len; i++)
		o->bytes[i] = (uint8_t)cfs_rng_next(&rng);
	for (uint32_t i = 0; i < n; i++) {
		e[i].obj_len = len;
		memcpy(model[f] + e[i].off, o->bytes + e[i].obj_off, e[i].len);
	}
	assert_int_equal(state_commit(s, inos[f], 0, SIZE, e, n), 0);
}

static void change(struct state *s)
{
	unsigned f = pick(FILES), g = pick(FILES), off = pick(SIZE), len = pick(SIZE - off);
	uint64_t copied = 0;

	switch (pick(12)) {
	case 0:
		memset(model[f] + off, 0, SIZE - off);
		assert_int_equal(state_truncate(s, inos[f], off), 0);
		assert_int_equal(state_truncate(s, inos[f], SIZE), 0);
		break;
	case 1:
		if (f == g || !len)
			break;
		assert_int_equal(state_copy(s, inos[f], off, inos[g], off, len, &copied), 0);
		memcpy(model[g] + off, model[f] + off, copied);
		break;
	default:
		write_some(s, f);
	}
}

/* ---- compacting -------------------------------------------------------------- */
struct move {
	struct cfs_relocate hdr;
	struct cfs_relocate_piece p[CFS_RELOCATE_MAX];
};

/* a new object with some of what the file has now */
static size_t move_read(struct state *s, unsigned f, uint64_t owner, struct move *m)
{
	uint64_t off = pick(SIZE);
	struct cfs_extent x[64];
	uint32_t n = 0, len = 0;
	struct object *o = object_new(owner, SIZE);
	int got = cfs_meta_file_extents(s->m, inos[f], off, x, CFS_ARRAY_SIZE(x));

	assert_true(got >= 0);
	for (int i = 0; i < got; i++) {
		uint32_t cut =
			cfs_le32_to_cpu(x[i].len) > 2 ? pick(2) : 0; /* not always whole extents */

		if (!pick(4) || x[i].flags)
			continue;
		m->p[n] = (struct cfs_relocate_piece){
			.file_off = cfs_cpu_to_le64(cfs_le64_to_cpu(x[i].file_off) + cut),
			.len = cfs_cpu_to_le32(cfs_le32_to_cpu(x[i].len) - cut),
			.obj_off = cfs_cpu_to_le32(cfs_le32_to_cpu(x[i].obj_off) + cut),
			.oid = x[i].oid,
		};
		memcpy(o->bytes + len,
		       object_of(&x[i].oid)->bytes + cfs_le32_to_cpu(m->p[n].obj_off),
		       cfs_le32_to_cpu(m->p[n].len));
		len += cfs_le32_to_cpu(m->p[n++].len);
	}
	o->len = len;
	m->hdr = (struct cfs_relocate){ .ino = cfs_cpu_to_le64(inos[f]),
					.oid = o->oid,
					.len = cfs_cpu_to_le32(len),
					.n = cfs_cpu_to_le32(n) };
	return sizeof(m->hdr) + n * sizeof(m->p[0]);
}

static uint32_t own(struct state *s, uint16_t op, const void *body, size_t len)
{
	return state_apply(s, op, 0, CFS_SLOT_NONE, 0, body, len);
}

static bool is_dead(struct state *s, const struct cfs_oid *oid)
{
	static struct cfs_dead d[OBJECTS];
	struct cfs_time end = { .sec = cfs_cpu_to_le64(1ull << 40) };
	int n = cfs_meta_dead(s->m, 0, &end, d, OBJECTS);

	for (int i = 0; i < n; i++)
		if (!memcmp(&d[i].oid, oid, sizeof(*oid)))
			return true;
	return false;
}

static bool is_used(struct state *s, const struct cfs_oid *oid)
{
	struct cfs_extent x[1024];

	for (unsigned f = 0; f < FILES; f++)
		for (int i = cfs_meta_file_extents(s->m, inos[f], 0, x, CFS_ARRAY_SIZE(x));
		     i-- > 0;)
			if (!memcmp(&x[i].oid, oid, sizeof(*oid)))
				return true;
	return false;
}

static bool is_garbage(struct state *s, const struct cfs_oid *oid)
{
	return cfs_meta_object_state(s->m, oid) == CFS_OBJECT_GARBAGE;
}

static void begin(struct state *s, uint64_t seed)
{
	char name[2] = "a";

	cfs_rng_seed(&rng, seed);
	memset(model, 0, sizeof(model));
	state_start(s);
	for (unsigned f = 0; f < FILES; f++, name[0]++)
		inos[f] = state_file(s, ROOT, name);
	assert_int_equal(cfs_meta_mover(s->m), 0);
	assert_int_equal(own(s, CFS_LOG_MOVER, NULL, 0), 0);
	for (unsigned f = 0; f < FILES; f++)
		write_some(s, f);
}

static void test_random(void **arg)
{
	static struct move m;

	(void)arg;
	for_each_seed(seed, 1, 30) {
		unsigned moved = 0;
		struct state s;

		begin(&s, seed);
		for (unsigned i = 0; i < 200; i++) {
			unsigned f = pick(FILES);
			size_t len = move_read(&s, f, cfs_meta_mover(s.m), &m);
			struct cfs_attr before, after;

			for (unsigned k = pick(4); k; k--)
				change(&s);
			before = state_attr(&s, inos[f]);
			assert_int_equal(own(&s, CFS_LOG_RELOCATE, &m, len), 0);
			after = state_attr(&s, inos[f]);
			assert_memory_equal(&after, &before, sizeof(after));
			for (unsigned k = 0; k < FILES; k++)
				compare(&s, k);
			assert_int_equal(is_dead(&s, &m.hdr.oid), !is_used(&s, &m.hdr.oid));
			moved += is_used(&s, &m.hdr.oid);
			if (i % 20 == 0)
				state_check(&s);
		}
		assert_true(search_seed || moved > 50);
		while (cfs_meta_purge_pending(s.m))
			assert_int_equal(own(&s, CFS_LOG_PURGE, NULL, 0), 0);
		for (unsigned i = 0; i < n_objects; i++)
			assert_int_equal(is_dead(&s, &objects[i].oid),
					 !is_used(&s, &objects[i].oid));
		state_stop(&s);
		objects_free();
	}
}

/*
 * side by side in the file, from different objects: one extent afterwards, and the old objects are
 * dead
 */
static void test_merge(void **arg)
{
	struct ext e[4], w[2] = { { .off = 0, .len = 4096, .seq = 1 },
				  { .off = 4096, .len = 4096, .seq = 2, .obj_off = 100 } };
	struct state s;
	struct {
		struct cfs_relocate hdr;
		struct cfs_relocate_piece p[2];
	} m = { .p = { { .len = cfs_cpu_to_le32(4096) },
		       { .file_off = cfs_cpu_to_le64(4096),
			 .len = cfs_cpu_to_le32(4096),
			 .obj_off = cfs_cpu_to_le32(100) } } };
	uint64_t f;

	(void)arg;
	state_start(&s);
	f = state_file(&s, ROOT, "f");
	assert_int_equal(state_commit(&s, f, 0, 0, w, 2), 0);
	assert_int_equal(own(&s, CFS_LOG_MOVER, NULL, 0), 0);
	m.hdr = (struct cfs_relocate){ .ino = cfs_cpu_to_le64(f),
				       .oid = { cfs_cpu_to_le64(cfs_meta_mover(s.m)),
						cfs_cpu_to_le64(7) },
				       .len = cfs_cpu_to_le32(8192),
				       .n = cfs_cpu_to_le32(2) };
	m.p[0].oid = (struct cfs_oid){ cfs_cpu_to_le64(s.session), cfs_cpu_to_le64(1) };
	m.p[1].oid = (struct cfs_oid){ cfs_cpu_to_le64(s.session), cfs_cpu_to_le64(2) };
	assert_int_equal(own(&s, CFS_LOG_RELOCATE, &m, sizeof(m)), 0);
	assert_int_equal(state_extents(&s, f, 0, e, 4), 1);
	assert_true(e[0].off == 0 && e[0].len == 8192 && e[0].seq == 7 && e[0].obj_off == 0);
	assert_true(is_dead(&s, &m.p[0].oid) && is_dead(&s, &m.p[1].oid));
	state_stop(&s);
}

/*
 * what a leader wrote and did not bring in before the next one began must never come in: it may
 * have been deleted
 */
static void test_mover(void **arg)
{
	static struct move m;
	uint64_t first;
	struct state s;
	size_t len;

	(void)arg;
	begin(&s, 1);
	first = cfs_meta_mover(s.m);
	assert_true(first);
	len = move_read(&s, 0, first, &m);
	assert_true(m.hdr.n);
	assert_false(is_garbage(&s, &m.hdr.oid)); /* it may still come */
	assert_int_equal(own(&s, CFS_LOG_MOVER, NULL, 0), 0);
	assert_true(cfs_meta_mover(s.m) > first);
	assert_int_equal(own(&s, CFS_LOG_RELOCATE, &m, len), EPERM);
	assert_false(is_used(&s, &m.hdr.oid));
	assert_true(is_garbage(&s, &m.hdr.oid));
	/*
	 * objects of files that are gone, and of those that were not to be used, are deleted as all
	 * are
	 */
	len = move_read(&s, 0, cfs_meta_mover(s.m), &m);
	assert_int_equal(state_remove(&s, ROOT, "a", false), 0);
	assert_int_equal(own(&s, CFS_LOG_RELOCATE, &m, len), 0);
	assert_true(is_dead(&s, &m.hdr.oid));
	m.hdr.oid.seq = cfs_cpu_to_le64(99999);
	m.hdr.ino = cfs_cpu_to_le64(inos[1]);
	m.hdr.n = 0;
	assert_int_equal(own(&s, CFS_LOG_RELOCATE, &m, sizeof(m.hdr)), 0);
	assert_true(is_dead(&s, &m.hdr.oid));
	/* what is no request */
	m.hdr.n = cfs_cpu_to_le32(1);
	assert_int_equal(own(&s, CFS_LOG_RELOCATE, &m, sizeof(m.hdr)), CFS_E_PROTO);
	assert_int_equal(own(&s, CFS_LOG_RELOCATE, &m, 8), CFS_E_PROTO);
	assert_int_equal(own(&s, CFS_LOG_LOOKED, &m, 8), CFS_E_PROTO);
	assert_int_equal(own(&s, CFS_LOG_MOVER, &m, 8), CFS_E_PROTO);
	state_stop(&s);
	objects_free();
}

#define MB (1u << 20)

static void test_worn(void **arg)
{
	struct cfs_worn w[4];
	struct state s;
	uint64_t f, g, seq = 1;

	(void)arg;
	state_start(&s);
	f = state_file(&s, ROOT, "f");
	g = state_file(&s, ROOT, "g");
	/* written once, appended to, written anew as a whole: nothing is due */
	for (unsigned i = 0; i < 8; i++)
		assert_int_equal(
			state_commit(&s, f, 0, 0,
				     &(struct ext){ .off = i * MB, .len = MB, .seq = seq++ }, 1),
			0);
	for (unsigned i = 0; i < 8; i++)
		assert_int_equal(
			state_commit(&s, f, 0, 0,
				     &(struct ext){ .off = i * MB, .len = MB, .seq = seq++ }, 1),
			0);
	assert_int_equal(cfs_meta_worn(s.m, 0, w, 4), 0);
	/* in pieces: when an eighth of it is held twice */
	assert_int_equal(state_commit(&s, f, 0, 0,
				      &(struct ext){ .off = 0, .len = MB / 2, .seq = seq++ }, 1),
			 0);
	assert_int_equal(cfs_meta_worn(s.m, 0, w, 4), 0);
	assert_int_equal(state_commit(&s, f, 0, 0,
				      &(struct ext){ .off = 7 * MB, .len = MB / 2, .seq = seq++ },
				      1),
			 0);
	assert_int_equal(cfs_meta_worn(s.m, 0, w, 4), 1);
	assert_int_equal(cfs_le64_to_cpu(w[0].ino), f);
	assert_int_equal(cfs_meta_worn(s.m, f + 1, w + 1, 3), 0);
	/* pages that were written one by one: each has a header of its own */
	for (unsigned i = 0; i < 64; i++)
		assert_int_equal(
			state_commit(&s, g, 0, 0,
				     &(struct ext){ .off = i * 4096, .len = 4096, .seq = seq++ },
				     1),
			0);
	assert_int_equal(cfs_meta_worn(s.m, 0, w, 4), 2);
	assert_int_equal(cfs_le64_to_cpu(w[1].ino), g);
	/* looked at, but written over again meanwhile */
	for (unsigned i = 0; i < 16; i++)
		assert_int_equal(state_commit(&s, f, 0, 0,
					      &(struct ext){ .off = i * MB / 2 + 99,
							     .len = MB / 3,
							     .seq = seq++ },
					      1),
				 0);
	assert_int_equal(own(&s, CFS_LOG_LOOKED, w, 2 * sizeof(w[0])), 0);
	assert_int_equal(cfs_meta_worn(s.m, 0, w, 4), 1);
	assert_int_equal(cfs_le64_to_cpu(w[0].ino), f);
	assert_int_equal(own(&s, CFS_LOG_LOOKED, w, sizeof(w[0])), 0);
	assert_int_equal(own(&s, CFS_LOG_LOOKED, w, sizeof(w[0])), 0); /* told twice */
	assert_int_equal(cfs_meta_worn(s.m, 0, w, 4), 0);
	state_stop(&s);
}

static uint32_t retention(struct state *s, enum cfs_retention_kind kind, uint64_t value)
{
	const struct cfs_retention_step step = { .kind = cfs_cpu_to_le64(kind), .value = cfs_cpu_to_le64(value) };

	return own(s, CFS_LOG_RETENTION, &step, offsetof(struct cfs_retention_step, oids));
}

/* Compacts the first file until it has none of its objects left, and returns one of those. */
static struct cfs_oid replace_object(struct state *s)
{
	static struct move m;
	struct cfs_extent x;

	assert_int_equal(cfs_meta_file_extents(s->m, inos[0], 0, &x, 1), 1);
	while (is_used(s, &x.oid))
		assert_int_equal(own(s, CFS_LOG_RELOCATE, &m, move_read(s, 0, cfs_meta_mover(s->m), &m)), 0);
	return x.oid;
}

static void release_all(struct state *s)
{
	struct cfs_retention_step step = { .kind = cfs_cpu_to_le64(CFS_RETENTION_RELEASE) };
	struct cfs_oid cursor = { 0 };

	do {
		const int n = cfs_meta_releasable(s->m, &cursor, step.oids);

		assert_in_range(n, 0, CFS_RELEASE_MAX);
		assert_int_equal(own(s, CFS_LOG_RETENTION, &step, (size_t)((char *)&step.oids[n] - (char *)&step)), 0);
	} while (cursor.owner);
}

/* A replaced object stays until a later image has been saved, or the backup ages out. */
static void test_retention(void **arg)
{
	struct cfs_oid first, second, third;
	struct state s;
	uint64_t image;

	(void)arg;
	begin(&s, 1);
	assert_int_equal(retention(&s, CFS_RETENTION_BEGIN, 0), 0);
	assert_int_equal(retention(&s, CFS_RETENTION_SAVED, cfs_meta_applied(s.m)), 0);
	first = replace_object(&s);
	assert_false(cfs_meta_retention_has_begun(s.m));
	assert_int_equal(retention(&s, CFS_RETENTION_BEGIN, 0), 0);
	assert_true(cfs_meta_retention_has_begun(s.m));
	image = cfs_meta_applied(s.m);
	second = replace_object(&s);
	release_all(&s);
	assert_int_equal(cfs_meta_object_state(s.m, &first), CFS_OBJECT_LIVE);

	assert_int_equal(retention(&s, CFS_RETENTION_SAVED, image), 0);
	release_all(&s);
	assert_true(is_dead(&s, &first));
	assert_true(cfs_meta_is_only_retained(s.m, &second));

	assert_int_equal(retention(&s, CFS_RETENTION_AGE_OUT, CFS_AGED_BY_TIME), 0);
	assert_int_equal(retention(&s, CFS_RETENTION_SAVED, image), ESTALE);
	release_all(&s);
	third = replace_object(&s);
	assert_true(is_dead(&s, &second) && is_dead(&s, &third));
	assert_int_equal(cfs_meta_retention(s.m).bytes, 0);
	assert_int_equal(cfs_meta_retention(s.m).aged, CFS_AGED_BY_TIME);
	compare(&s, 0);
	objects_free();
	state_stop(&s);
}

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_random),
		cmocka_unit_test(test_merge),
		cmocka_unit_test(test_mover),
		cmocka_unit_test(test_worn),
		cmocka_unit_test(test_retention),
	};

	search_select(argc, argv, "test_random");
	return cmocka_run_group_tests(tests, NULL, NULL);
}
