/* SPDX-License-Identifier: MIT */
/* silence_test.h - a world in which client a can fall silent and resume, while b goes on. */
#ifndef CFS_SELFTESTS_SILENCE_TEST_H
#define CFS_SELFTESTS_SILENCE_TEST_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "selftests/lib/c/shard_world.h"
#include "server/leader/admit/admit.h"

#include <sys/stat.h>

#define ROOT CFS_INO_ROOT
#define REG (S_IFREG | 0644)

static inline void connect_resumable(struct client *c)
{
	client_connect(c, CFS_ROLE_CALLBACK);
	cfs_shard_conn_hello(c->w->shard, &c->cb->conn, CFS_HELLO_RESUMES | CFS_HELLO_ANSWERS);
}

static inline int setup_silence(void **state)
{
	const int rc = shard_test_setup(state);
	struct shard_test *t = *state;

	assert_int_equal(client_call(t->c, CFS_OP_SESSION_CLOSE, -1, NULL, 0, NULL, 0), 0);
	connect_resumable(t->a);
	client_heartbeat(t->a);
	return rc;
}

static inline void run_s(struct shard_test *t, unsigned seconds)
{
	for (unsigned i = 0; i < 4 * seconds; i++) {
		fake_clock_advance_ms(&t->w->clock, 250);
		world_settle(t->w);
		client_heartbeat(t->b);
	}
}

/* Skips recalls. @ret_tail gets the last 8 bytes of the reply's body, or 0. */
static inline uint32_t call_cb(struct client *c, uint16_t opcode, const void *body, size_t len,
			       uint64_t *ret_tail)
{
	struct fake_sent *m;
	uint32_t status;

	client_send_cb(c, opcode, body, len);
	for (m = fake_conn_take(c->cb); m && !(m->hdr.flags & CFS_MSG_REPLY);
	     m = fake_conn_take(c->cb))
		fake_sent_free(m);
	CFS_ASSERT(m);
	status = cfs_le32_to_cpu(m->hdr.status);
	if (ret_tail)
		*ret_tail = m->body_len ? cfs_get_le64((const char *)m->body + m->body_len - 8) : 0;
	fake_sent_free(m);
	return status;
}

static inline uint32_t step(struct client *c, enum cfs_resume_step which, uint64_t *ret_last)
{
	const struct cfs_resume_req req = { .step = cfs_cpu_to_le32(which) };

	return call_cb(c, CFS_OP_RESUME, &req, sizeof(req), ret_last);
}

struct losses {
	uint64_t lock, orphan; /* the last of each list */
	enum cfs_lease_mode mode; /* that is left of the file's lease */
};

static inline struct losses resume(struct shard_test *t, uint64_t file)
{
	const size_t len = body_lease(t->buf, file, CFS_LEASE_EXCL, 1, CFS_RECLAIM_LAST);
	struct losses losses;
	uint64_t item;

	connect_resumable(t->a);
	assert_int_equal(call_cb(t->a, CFS_OP_HEARTBEAT, NULL, 0, NULL), CFS_E_SILENT);
	assert_int_equal(call_cb(t->a, CFS_OP_RECLAIM, t->buf, len, NULL), CFS_E_SILENT);
	assert_int_equal(step(t->a, CFS_RESUME_LOCKS, &losses.lock), 0);
	assert_int_equal(step(t->a, CFS_RESUME_ORPHANS, &losses.orphan), 0);
	assert_int_equal(call_cb(t->a, CFS_OP_RECLAIM, t->buf, len, &item), 0);
	assert_int_equal(step(t->a, CFS_RESUME_DONE, NULL), 0);
	client_heartbeat(t->a);
	losses.mode = (uint8_t)item;
	return losses;
}

static inline uint64_t send_open(struct shard_test *t, uint64_t file)
{
	return client_send(t->b, CFS_OP_OPEN, -1, t->buf,
			   body_open(t->buf, file, CFS_LEASE_SHARED, 0));
}

static inline uint32_t try_lock(struct shard_test *t, struct client *c, uint64_t file)
{
	return client_call(c, CFS_OP_LOCK, 0, t->buf,
			   body_lock(t->buf, file, 1, 0, 9, CFS_LOCK_WRITE, false), NULL, 0);
}

static inline uint64_t locked_file(struct shard_test *t, const char *name, uint32_t flags)
{
	const uint64_t file = client_create(t->a, ROOT, name, REG, flags, NULL);

	assert_int_equal(try_lock(t, t->a, file), 0);
	return file;
}

static inline void expect_wait_s(struct shard_test *t, uint64_t tag, unsigned seconds)
{
	run_s(t, seconds - 1);
	client_no_reply(t->b);
	run_s(t, 2);
	assert_int_equal(client_reply(t->b, tag, NULL), 0);
}

static inline void report_clean(struct client *c, uint64_t file)
{
	const struct {
		struct cfs_grant_req grant;
		struct cfs_clean_report report;
		cfs_le64 ino;
	} beat = { .report.n = cfs_cpu_to_le32(1), .ino = cfs_cpu_to_le64(file) };

	assert_int_equal(call_cb(c, CFS_OP_HEARTBEAT, &beat, sizeof(beat), NULL), 0);
}

#endif
