// SPDX-License-Identifier: MIT
/* lane: gate */
/*
 * Proves of RESERVE and INTENTS in the state machine: a batch applies up to its first failure, once;
 * inode numbers come from the session's range, which ends with the session; a malformed batch
 * changes nothing; the durable encodings match their golden vectors.
 */
#include "selftests/unit/server/meta/state_test.h"

#include "selftests/unit/server/meta/intent_batch.h"
#include "server/meta/meta_i.h"

enum { ROOT = CFS_INO_ROOT, REG = S_IFREG | 0644, DIR = S_IFDIR | 0755 };

static struct state fixture, *const s = &fixture;
static struct batch batch, *const b = &batch;

static int setup(void **unused)
{
	(void)unused;
	state_start(s);
	b->n = 0;
	return 0;
}

static int teardown(void **unused)
{
	(void)unused;
	state_stop(s);
	return 0;
}

static uint64_t reserve(void)
{
	assert_int_equal(state_req(s, CFS_OP_RESERVE, NULL, 0), 0);
	assert_int_equal(s->rep_len, sizeof(struct cfs_reserve_rep));
	return cfs_get_le64(s->rep);
}

static void expect_applied(uint32_t applied, uint32_t status)
{
	b->n = 0;
	assert_int_equal(state_req(s, CFS_OP_INTENTS, b->body, b->len), 0);
	assert_int_equal(s->rep_len, sizeof(struct cfs_intents_rep));
	assert_int_equal(cfs_get_le32(s->rep), applied);
	assert_int_equal(cfs_get_le32(s->rep + 4), status);
}

static uint64_t find(uint64_t dir, const char *name)
{
	uint64_t ino = 0;

	state_lookup(s, dir, name, &ino);
	return ino;
}

/* The stored range of the session, or an empty value. */
static MDB_val stored_range(struct cfs_key *ret_key)
{
	MDB_val value = { 0 };
	struct cfs_tx *tx;

	cfs_key_u64(ret_key, CFS_KEY_RANGE, s->session);
	assert_int_equal(cfs_ms_state_rd(s->m, &tx), 0);
	return cfs_ms_db_get(tx, ret_key, &value) ? (MDB_val){ 0 } : value;
}

static void test_batch_applies_once(void **unused)
{
	const uint64_t dir = reserve(), gen = s->index, file = dir + 1, old = dir + 2;
	struct cfs_attr attr;

	(void)unused;
	batch_create(b, ROOT, "d", dir, DIR);
	batch_create(b, dir, "f", file, REG);
	batch_create(b, dir, "g", old, REG);
	batch_rename(b, dir, "f", file, "g", old);
	batch_chmod(b, dir, file, 0600);
	expect_applied(5, 0);
	s->seq[0]--; /* a retransmission */
	expect_applied(5, 0);
	assert_int_equal(find(dir, "g"), file);
	assert_int_equal(find(dir, "f"), 0);
	assert_true(state_gone(s, old));
	attr = state_attr(s, file);
	assert_int_equal(cfs_le32_to_cpu(attr.mode), S_IFREG | 0600);
	assert_int_equal(cfs_le64_to_cpu(attr.gen), gen);
	assert_int_equal(cfs_le64_to_cpu(attr.btime.sec), BATCH_TIME_SEC);
	assert_int_equal(cfs_le64_to_cpu(attr.change), 3);
	/* Ordinary requests keep the leader's clock and skip the range. */
	attr = state_attr(s, state_file(s, ROOT, "plain"));
	assert_int_equal(cfs_le64_to_cpu(attr.ino), dir + CFS_RESERVE_INODES);
	assert_int_equal(cfs_le64_to_cpu(attr.btime.sec), s->now);
}

static void test_failure_keeps_the_prefix(void **unused)
{
	const uint64_t first = reserve();

	(void)unused;
	batch_create(b, ROOT, "a", first, REG);
	batch_create(b, ROOT, "a", first + 1, REG);
	batch_create(b, ROOT, "c", first + 2, REG);
	expect_applied(1, EEXIST);
	assert_int_equal(find(ROOT, "a"), first);
	assert_int_equal(find(ROOT, "c"), 0);
	batch_create(b, ROOT, "b", first + 1, REG); /* the failure did not use the number */
	expect_applied(1, 0);
}

static void test_inode_numbers(void **unused)
{
	uint64_t first, second;

	(void)unused;
	batch_create(b, ROOT, "x", 2, REG);
	expect_applied(0, ESTALE); /* no range */
	first = reserve();
	batch_create(b, ROOT, "x", first - 1, REG);
	expect_applied(0, ESTALE);
	batch_create(b, ROOT, "x", first + CFS_RESERVE_INODES, REG);
	expect_applied(0, ESTALE);
	batch_create(b, ROOT, "a", first + 5, REG);
	batch_create(b, ROOT, "x", first + 5, REG);
	expect_applied(1, ESTALE);
	batch_create(b, ROOT, "x", first + 4, REG);
	expect_applied(0, ESTALE);
	second = reserve();
	batch_create(b, ROOT, "x", first + 6, REG);
	expect_applied(0, ESTALE); /* the new range replaces the old one */
	batch_create(b, ROOT, "b", second + CFS_RESERVE_INODES - 1, REG);
	expect_applied(1, 0);
	assert_int_equal(find(ROOT, "x"), 0);
}

static void test_range_belongs_to_the_session(void **unused)
{
	const uint64_t first = reserve(), owner = s->session;
	struct cfs_key key;

	(void)unused;
	s->session = state_session(s, "second");
	s->seq[0] = 0;
	batch_create(b, ROOT, "x", first, REG);
	expect_applied(0, ESTALE);
	s->session = owner;
	assert_int_equal(stored_range(&key).mv_size, sizeof(struct cfs_reserve_rep));
	assert_int_equal(state_apply(s, CFS_LOG_FENCE, owner, CFS_SLOT_NONE, 0, NULL, 0), 0);
	assert_int_equal(stored_range(&key).mv_size, 0);
}

static void test_stale_view(void **unused)
{
	const uint64_t f = state_file(s, ROOT, "f"), g = state_file(s, ROOT, "g");
	const uint64_t dir = state_mkdir(s, ROOT, "d"), linked = state_file(s, ROOT, "l");

	(void)unused;
	assert_int_equal(state_link(s, linked, dir, "l"), 0);
	batch_remove(b, ROOT, "f", g, false);
	expect_applied(0, ESTALE);
	batch_rename(b, ROOT, "f", f, "g", 0);
	expect_applied(0, ESTALE);
	batch_rename(b, ROOT, "f", f, "absent", g);
	expect_applied(0, ENOENT);
	batch_chmod(b, dir, f, 0600);
	expect_applied(0, ESTALE);
	batch_chmod(b, ROOT, dir, 0700); /* a directory governs itself */
	expect_applied(0, ESTALE);
	batch_remove(b, ROOT, "l", linked, false);
	expect_applied(0, ESTALE);
	batch_remove(b, ROOT, "d", dir, true);
	expect_applied(0, ENOTEMPTY);
}

static void test_open_victim(void **unused)
{
	const uint64_t f = state_file(s, ROOT, "f"), g = state_file(s, ROOT, "g");

	(void)unused;
	batch_put(b, CFS_OP_UNLINK, ROOT, f, body_unlink(b->request, ROOT, "f", false, f, true));
	batch_remove(b, ROOT, "g", g, false);
	expect_applied(2, 0);
	assert_false(state_gone(s, f));
	assert_true(state_gone(s, g));
	assert_int_equal(state_stat(s).orphans, 1);
}

static void expect_malformed(size_t len)
{
	assert_int_equal(state_req(s, CFS_OP_INTENTS, b->body, len), CFS_E_PROTO);
	assert_int_equal(find(ROOT, "valid"), 0);
}

/* Sends a valid intent, then the one in b->request. */
static void expect_forbidden(uint64_t number, enum cfs_opcode opcode, uint64_t ino, size_t len)
{
	uint8_t request[sizeof(b->request)];

	memcpy(request, b->request, len);
	b->n = 0;
	batch_create(b, ROOT, "valid", number, REG);
	memcpy(b->request, request, len);
	batch_put(b, opcode, ROOT, ino, len);
	expect_malformed(b->len);
}

static void test_malformed(void **unused)
{
	const uint64_t f = state_file(s, ROOT, "f"), d = state_mkdir(s, ROOT, "d"), n = reserve();
	const cfs_le32 nsec = cfs_cpu_to_le32(CFS_NSEC_PER_SEC);
	uint8_t *const r = b->request;

	(void)unused;
	assert_int_equal(state_req(s, CFS_OP_RESERVE, "x", 1), CFS_E_PROTO);
	batch_create(b, ROOT, "valid", n, REG);
	batch_chmod(b, ROOT, f, 0600);
	for (size_t len = 0; len < b->len; len++)
		expect_malformed(len);
	expect_malformed(b->len + 1);
	memcpy(b->body + sizeof(struct cfs_intents_req) + offsetof(struct cfs_intent, time.nsec),
	       &nsec, sizeof(nsec));
	expect_malformed(b->len);
	expect_forbidden(n, CFS_OP_LINK, f, body_link(r, f, ROOT, "l"));
	expect_forbidden(n, CFS_OP_MKNODE, 0, body_mknode(r, ROOT, "x", REG, 0));
	expect_forbidden(n, CFS_OP_MKNODE, n + 1, body_mknode(r, d, "x", REG, 0));
	expect_forbidden(n, CFS_OP_MKNODE, n + 1, body_mknode(r, ROOT, "", REG, CFS_MK_TMPFILE));
	expect_forbidden(n, CFS_OP_UNLINK, f, body_unlink(r, ROOT, "f", false, 0, false));
	expect_forbidden(n, CFS_OP_RENAME, f, body_rename(r, ROOT, "f", d, "f", 0));
	expect_forbidden(n, CFS_OP_RENAME, f,
			 body_rename(r, ROOT, "f", ROOT, "d", RENAME_EXCHANGE));
	expect_forbidden(n, CFS_OP_SETATTR, f, body_truncate(r, f, 1));
	expect_forbidden(n, CFS_OP_SETATTR, f, body_chmod(r, d, 0700));
	for (b->n = 0; b->n < CFS_INTENTS_MAX;)
		batch_chmod(b, ROOT, f, 0600);
	expect_applied(CFS_INTENTS_MAX, 0);
	while (b->n <= CFS_INTENTS_MAX)
		batch_chmod(b, ROOT, f, 0600);
	expect_malformed(b->len);
}

static void expect_hex(const uint8_t *bytes, size_t len, const char *want)
{
	char have[512] = "";

	assert_true(2 * len < sizeof(have));
	for (size_t i = 0; i < len; i++)
		snprintf(have + 2 * i, 3, "%02x", bytes[i]);
	assert_string_equal(have, want);
}

static void test_golden_vectors(void **unused)
{
	struct cfs_key key;
	MDB_val range;

	(void)unused;
	assert_int_equal(CFS_OP_RESERVE, 75);
	assert_int_equal(CFS_OP_INTENTS, 76);
	assert_int_equal(reserve(), 2);
	batch_create(b, ROOT, "ab", 2, REG);
	expect_hex(b->body, b->len,
		   "0100000000000000" /* n, pad */
		   "01000000000000000200000000000000" /* dir, ino */
		   "4d000000000000000000000000000000" /* time */
		   "4100000032000000" /* opcode, len */
		   "010000000000000000000000000000000000000000000000" /* dir, cred */
		   "a48100000000000000000000020000000000000000000000" /* mode to pad */
		   "6162");
	expect_applied(1, 0);
	range = stored_range(&key);
	expect_hex(key.b, key.len, "3300000000000003e8");
	expect_hex(range.mv_data, range.mv_size,
		   "030000000000000002100000000000000200000000000000");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(test_batch_applies_once, setup, teardown),
		cmocka_unit_test_setup_teardown(test_failure_keeps_the_prefix, setup, teardown),
		cmocka_unit_test_setup_teardown(test_inode_numbers, setup, teardown),
		cmocka_unit_test_setup_teardown(test_range_belongs_to_the_session, setup, teardown),
		cmocka_unit_test_setup_teardown(test_stale_view, setup, teardown),
		cmocka_unit_test_setup_teardown(test_open_victim, setup, teardown),
		cmocka_unit_test_setup_teardown(test_malformed, setup, teardown),
		cmocka_unit_test_setup_teardown(test_golden_vectors, setup, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
