// SPDX-License-Identifier: MIT
/* lane: gate */
/* test_mirror_format.c - golden vectors of the keys that state versions 13 and 14 add to mirror.h. */
#include "selftests/unit/server/meta/mirror/mirror_test.h"
#include "server/meta/mirror/mirror_i.h"

/* A word whose value is one byte, in a value and in a key. */
#define LE(byte) #byte "00000000000000"
#define BE(byte) "00000000000000" #byte

static struct state s;
static struct cfs_tx tx, *const t = &tx;

static int setup(UNUSED void **state)
{
	state_start(&s);
	assert_int_equal(cfs_ms_state_begin(s.m, t), 0);
	t->version = CFS_LOG_VERSION_LEVEL_5;
	return 0;
}

static int teardown(UNUSED void **state)
{
	cfs_ms_state_abort(s.m, t);
	s.m->st.mirrors = (struct cfs_mirrors_state){ .ends = 0 };
	state_stop(&s);
	return 0;
}

static char *append_hex(char *out, const MDB_val *bytes, const char *end)
{
	for (size_t i = 0; i < bytes->mv_size; i++)
		out += sprintf(out, "%02x", ((const uint8_t *)bytes->mv_data)[i]);
	return stpcpy(out, end);
}

/* @records: "key=value;" for each one of the type. */
static void expect(enum cfs_key_type type, const char *records)
{
	char text[1024] = "", *out = text;
	struct cfs_key first;
	MDB_val key, value;

	cfs_key_init(&first, type);
	for (int rc = cfs_ms_db_seek(t, &first, 1, &key, &value); !rc;
	     rc = cfs_ms_db_next(t, &first, 1, &key, &value))
		out = append_hex(append_hex(out, &key, "="), &value, ";");
	assert_string_equal(text, records);
}

static void a_member(UNUSED void **state)
{
	struct cfs_meta_end end = {
		.root = 0xf1,
		.m = { .id = 0x01,
		       .side = 0x02,
		       .self = 0x03,
		       .peer = 0x04,
		       .role = CFS_MIRROR_REPLICA,
		       .term = 0x06,
		       .seconds = 0x07,
		       .orders = CFS_ORDER_MEMBER,
		       .syncs_asked = 0x09,
		       .syncs_done = 0x0a,
		       .agent = 0x0b,
		       .base = { .serial = 0x0c, .epoch = 0x0d, .bytes = 0x0e, .inodes = 0x0f },
		       .next = { .serial = 0x10, .epoch = 0x11, .bytes = 0x12, .inodes = 0x13 },
		       .final = 0x14,
		       .work = CFS_MIRROR_RECEIVING,
		       .cursor = { .phase = CFS_DIFF_CONTENT,
				   .ino = 0x17,
				   .part = 0x18,
				   .at = 0x19 },
		       .shown = 0x1a,
		       .limbo = 0x1b,
		       .added_ns = 0x1c,
		       .contact_ns = 0x1d,
		       .round_ns = 0x1e,
		       .rounds = 0x1f,
		       .link_bytes = 0x20,
		       .round_bytes = 0x21 },
		.tree = { .top = 1,
			  .id = 2,
			  .pass_ns = 3,
			  .complete_ns = 4,
			  .data_ns = 5,
			  .marked = 6 },
	};

	cfs_ms_tail_set(&end.error, "no", 2);
	assert_int_equal(cfs_ms_end_put(t, &end), 0);
	/* clang-format off */
	expect(CFS_KEY_MIRROR_MEMBER, "96" BE(f1) "="
	       LE(01) LE(02) LE(03) LE(04) LE(03) LE(06) LE(07) LE(40) LE(09) LE(0a) LE(0b)
	       LE(0c) LE(0d) LE(0e) LE(0f) LE(10) LE(11) LE(12) LE(13) LE(14) LE(01) LE(02)
	       LE(17) LE(18) LE(19) LE(1a) LE(1b) LE(1c) LE(1d) LE(1e) LE(1f) LE(20) LE(21)
	       "6e6f;");
	expect(CFS_KEY_MIRROR_TREE, "97" BE(f1) "=" LE(01) LE(02) LE(03) LE(04) LE(05) LE(06) ";");
	/* clang-format on */
	expect(CFS_KEY_MIRROR, "");
}

static void an_inexact_file(UNUSED void **state)
{
	const struct cfs_meta_end end = { .root = 0xf1, .m.self = 0x03 };

	assert_int_equal(cfs_ms_inexact_set(t, &end, 0xf2, CFS_OMIT_OWNER | CFS_OMIT_ACL), 0);
	/* clang-format off */
	expect(CFS_KEY_INEXACT, "95" BE(00) BE(f2) "=" LE(f1) ";"
				"95" BE(f1) BE(f2) "=" LE(03) LE(05) ";");
	/* clang-format on */
}

static void previous_points(UNUSED void **state)
{
	const struct cfs_meta_end end = { .root = 0xf1, .previous = { 1, 2, 3, 4, { 5 } } };

	s.m->st.level = CFS_LEVEL_6;
	assert_int_equal(cfs_ms_end_put(t, &end), 0);
	/* clang-format off */
	expect(CFS_KEY_MIRROR_PREVIOUS, "98" BE(f1) "=" LE(01) LE(02) LE(03) LE(04) LE(05)
	       LE(00) LE(00) LE(00) LE(00) LE(00) LE(00) LE(00) LE(00) LE(00) LE(00) LE(00) LE(00)
	       LE(00) LE(00) LE(00) LE(00) LE(00) LE(00) LE(00) LE(00) LE(00) LE(00) LE(00) ";");
	/* clang-format on */
}

static void an_offer(UNUSED void **state)
{
	struct cfs_offer offer = {
		.dir = CFS_MIRROR_ROOT_ID, .kind = CFS_OFFER_USER, .key = 5, .value = { 1, 2, 3 }
	};
	struct cfs_volume_call call = { .name = (const char *)&offer, .name_len = sizeof(offer) };
	struct cfs_mirror_call c = { .t = t, .call = &call, .end.root = CFS_INO_ROOT };

	c.end.m.role = CFS_MIRROR_REPLICA;
	assert_int_equal(cfs_ms_mirror_offer(&c), 0);
	call.args.mirror.offer.mode = CFS_OFFERS_OWN;
	offer.value = (struct cfs_setting_value){ 1, 6, 7 };
	assert_int_equal(cfs_ms_mirror_offer(&c), 0);
	/* clang-format off */
	expect(CFS_KEY_MIRROR_OFFER, "99" BE(01) BE(01) BE(04) BE(05) "="
	       LE(01) LE(02) LE(03) LE(01) LE(06) LE(07) LE(01) ";");
	/* clang-format on */
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_member, setup, teardown),
		cmocka_unit_test_setup_teardown(an_inexact_file, setup, teardown),
		cmocka_unit_test_setup_teardown(previous_points, setup, teardown),
		cmocka_unit_test_setup_teardown(an_offer, setup, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
