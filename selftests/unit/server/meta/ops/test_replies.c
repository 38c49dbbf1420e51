// SPDX-License-Identifier: MIT
/* lane: gate */
/* The replies of evicted sessions: what their clients learn, who may ask, and how many are kept. */
#include "selftests/unit/server/meta/state_test.h"
#include "server/meta/meta_i.h"
#include "server/meta/replies.h"

static uint8_t reply[CFS_REPLY_MAX];
static uint32_t reply_len;

static uint32_t outcome(const struct state *s, uint64_t session, uint32_t slot, uint64_t seq,
			const uint64_t *principal)
{
	const struct cfs_outcome_req req = { .session = cfs_cpu_to_le64(session),
					     .slot = cfs_cpu_to_le32(slot),
					     .seq = cfs_cpu_to_le64(seq) };

	return cfs_meta_outcome(s->m, &req, principal, reply, &reply_len);
}

static uint32_t create(struct state *s, uint64_t session, uint32_t slot)
{
	const struct {
		struct cfs_mknode_req req;
		char name;
	} body = { .req = { .dir = cfs_cpu_to_le64(CFS_INO_ROOT),
			    .mode = cfs_cpu_to_le32(S_IFREG),
			    .name_len = cfs_cpu_to_le32(1) },
		   .name = 'x' };

	return state_apply(s, CFS_OP_MKNODE, session, slot, 1, &body, sizeof(body.req) + 1);
}

static void end(struct state *s, uint16_t opcode, uint64_t session)
{
	assert_int_equal(state_apply(s, opcode, session, CFS_SLOT_NONE, 0, NULL, 0), 0);
}

static void test_outcomes(void **arg)
{
	uint64_t owner, stranger;
	struct cfs_make_rep made;
	struct state s;

	(void)arg;
	state_start(&s);
	owner = cfs_meta_session_principal(s.m, s.session);
	stranger = owner + 1;
	assert_int_equal(create(&s, s.session, 0), 0);
	memcpy(&made, s.rep, sizeof(made));
	assert_int_equal(create(&s, s.session, 1), EEXIST);
	/* A request of a live session may yet be applied. */
	assert_int_equal(outcome(&s, s.session, 2, 1, NULL), EIO);
	end(&s, CFS_LOG_FENCE, s.session);

	assert_int_equal(outcome(&s, s.session, 0, 1, &owner), 0);
	assert_int_equal(reply_len, sizeof(made));
	assert_memory_equal(reply, &made, sizeof(made));
	assert_int_equal(outcome(&s, s.session, 1, 1, NULL), EEXIST);
	assert_int_equal(outcome(&s, s.session, 0, 2, NULL), CFS_E_UNAPPLIED);
	assert_int_equal(outcome(&s, s.session, 2, 1, NULL), CFS_E_UNAPPLIED);
	assert_int_equal(create(&s, s.session, 2), CFS_E_BADSESSION);
	assert_int_equal(outcome(&s, s.session, 0, 3, NULL), EIO);
	assert_int_equal(outcome(&s, s.session, 0, 1, &stranger), EIO);
	assert_int_equal(reply_len, 0);
	state_stop(&s);
}

static void expect_nothing_kept(uint16_t opcode)
{
	struct state s;

	state_start(&s);
	assert_int_equal(create(&s, s.session, 0), 0);
	end(&s, opcode, s.session);
	assert_int_equal(outcome(&s, s.session, 0, 1, NULL), EIO);
	state_stop(&s);
}

static void test_only_evictions_at_level_3(void **arg)
{
	(void)arg;
	expect_nothing_kept(CFS_OP_SESSION_CLOSE);
	state_log_version = CFS_LOG_VERSION_LEVEL_2;
	expect_nothing_kept(CFS_LOG_FENCE);
	state_log_version = CFS_LOG_VERSION;
}

/* The order of the evictions counts, not the age of the sessions. */
static void test_bound(void **arg)
{
	struct state s;
	uint64_t first;

	(void)arg;
	state_start(&s);
	first = state_session(&s, "evicted first");
	assert_int_equal(create(&s, first, 0), 0);
	end(&s, CFS_LOG_FENCE, first);
	for (unsigned i = 1; i < CFS_EVICTIONS_KEPT; i++)
		end(&s, CFS_LOG_FENCE, state_session(&s, "another"));
	assert_int_equal(outcome(&s, first, 0, 1, NULL), 0);
	end(&s, CFS_LOG_FENCE, s.session);
	assert_int_equal(outcome(&s, first, 0, 1, NULL), EIO);
	assert_int_equal(outcome(&s, s.session, 0, 1, NULL), CFS_E_UNAPPLIED);
	state_stop(&s);
}

/* The next session that opens or is evicted drops them. */
static void test_age(void **arg)
{
	struct state s;

	(void)arg;
	state_start(&s);
	assert_int_equal(create(&s, s.session, 0), 0);
	end(&s, CFS_LOG_FENCE, s.session);
	s.now += 23 * 3600L;
	state_session(&s, "the same day");
	assert_int_equal(outcome(&s, s.session, 0, 1, NULL), 0);
	s.now += 3600;
	state_session(&s, "the next day");
	assert_int_equal(outcome(&s, s.session, 0, 1, NULL), EIO);
	state_stop(&s);
}

/* Raises the running total of an eviction, as if its session had had larger replies. */
static void inflate(struct state *s, uint64_t number, uint64_t bytes)
{
	struct cfs_eviction_rec rec;
	struct cfs_key k;
	struct cfs_tx t;

	cfs_key_u64(&k, CFS_KEY_EVICTION, number);
	assert_int_equal(cfs_ms_state_begin(s->m, &t), 0);
	assert_int_equal(cfs_ms_db_get_fixed(&t, &k, &rec, sizeof(rec)), 0);
	rec.total_bytes = cfs_cpu_to_le64(cfs_le64_to_cpu(rec.total_bytes) + bytes);
	assert_int_equal(cfs_ms_db_put(&t, &k, &rec, sizeof(rec)), 0);
	assert_int_equal(cfs_ms_state_commit(s->m, &t), 0);
}

static void test_bytes(void **arg)
{
	struct state s;
	uint64_t last;

	(void)arg;
	state_start(&s);
	assert_int_equal(create(&s, s.session, 0), 0);
	end(&s, CFS_LOG_FENCE, s.session);
	end(&s, CFS_LOG_FENCE, state_session(&s, "large"));
	inflate(&s, 1, CFS_EVICTIONS_KEPT_BYTES);
	end(&s, CFS_LOG_FENCE, state_session(&s, "without replies"));
	last = state_session(&s, "one too many");
	assert_int_equal(outcome(&s, s.session, 0, 1, NULL), 0);
	assert_int_equal(create(&s, last, 0), EEXIST);
	end(&s, CFS_LOG_FENCE, last);
	assert_int_equal(outcome(&s, s.session, 0, 1, NULL), EIO);
	assert_int_equal(outcome(&s, last, 0, 1, NULL), EEXIST);
	state_stop(&s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_outcomes), cmocka_unit_test(test_only_evictions_at_level_3),
		cmocka_unit_test(test_bound),	 cmocka_unit_test(test_age),
		cmocka_unit_test(test_bytes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
