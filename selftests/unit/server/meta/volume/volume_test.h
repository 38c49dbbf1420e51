/* SPDX-License-Identifier: MIT */
/* volume_test.h - QUERY, CONTROL and the leader's background work, for the tests of state_test.h. */
#ifndef CFS_SELFTESTS_VOLUME_TEST_H
#define CFS_SELFTESTS_VOLUME_TEST_H

#include "selftests/unit/server/meta/state_test.h"
#include "server/meta/volume/volume_i.h"

enum { ROOT = CFS_INO_ROOT };

/* A caller with uid 0 is an administrator. */
static inline uint32_t volume_call(struct state *s, struct cfs_volume_call call)
{
	struct {
		struct cfs_volume_req req;
		char name[CFS_PAGE_BYTES_MAX];
	} body;
	const uint32_t len =
		call.name && !call.name_len ? (uint32_t)strlen(call.name) : call.name_len;

	body.req = (struct cfs_volume_req){
		.ino = cfs_cpu_to_le64(call.ino),
		.source = cfs_cpu_to_le64(call.source),
		.args = cfs_volume_args_convert(call.args),
		.action = cfs_cpu_to_le32(call.action),
		.flags = cfs_cpu_to_le32(
			call.caller.uid ? 0 : CFS_VOLUME_PRIVILEGED | CFS_VOLUME_ADMIN),
		.uid = cfs_cpu_to_le32(call.caller.uid),
		.gid = cfs_cpu_to_le32(call.caller.uid),
	};
	body.req.name_len = cfs_cpu_to_le32(len);
	memcpy(body.name, len ? call.name : "", len);
	if (call.action < CFS_CONTROL_VOLUME)
		return state_read(s, CFS_OP_QUERY, &body, sizeof(body.req) + len);
	return state_req(s, CFS_OP_CONTROL, &body, sizeof(body.req) + len);
}

#define CALL(s, what, ...) volume_call(s, (struct cfs_volume_call){ .action = (what), __VA_ARGS__ })

static inline struct cfs_totals_rep volume_totals(struct state *s, uint64_t dir)
{
	struct cfs_totals_rep rep;

	assert_int_equal(CALL(s, CFS_QUERY_TOTALS, .ino = dir), 0);
	memcpy(&rep, s->rep, sizeof(rep));
	return rep;
}

static inline struct cfs_volume_row volume_first_row(const struct state *s)
{
	struct cfs_volume_row row;

	assert_int_equal(s->status, 0);
	assert_true(cfs_get_le32(s->rep + offsetof(struct cfs_rows_rep, n)) > 0);
	memcpy(&row, s->rep + sizeof(struct cfs_rows_rep), sizeof(row));
	return row;
}

static inline uint64_t snapdir_of(uint64_t dir)
{
	return cfs_ino_in_slot(dir, CFS_SLOT_SNAPDIR);
}

/* Returns its slot. */
static inline uint32_t volume_snapshot(struct state *s, uint64_t dir, const char *name)
{
	return cfs_ino_slot(state_mkdir(s, snapdir_of(dir), name));
}

static inline void volume_step(struct state *s, enum cfs_step_kind kind, uint64_t id)
{
	const struct cfs_step step = { .kind = cfs_cpu_to_le64(kind), .id = cfs_cpu_to_le64(id) };

	assert_int_equal(state_apply(s, CFS_LOG_STEP, 0, CFS_SLOT_NONE, 0, &step, sizeof(step)), 0);
}

struct volume_unlink {
	struct cfs_unlink_req req;
	char name[CFS_NAME_MAX];
};

static inline void volume_note_removable(void *arg, uint64_t dir, const char *name, uint32_t len,
					 bool is_dir)
{
	struct volume_unlink *body = arg;

	body->req = (struct cfs_unlink_req){ .dir = cfs_cpu_to_le64(dir),
					     .name_len = cfs_cpu_to_le32(len),
					     .rmdir = is_dir };
	memcpy(body->name, name, len);
}

static inline bool volume_find_removable(struct state *s, uint64_t job, struct volume_unlink *ret)
{
	uint64_t dir = 0;
	int count;

	do
		count = cfs_meta_removable(s->m, job, &dir, 1, volume_note_removable, ret);
	while (!count);
	return count > 0;
}

/* False if the job waits for its client. */
static inline bool volume_advance_job(struct state *s, uint64_t id, uint64_t state)
{
	struct volume_unlink body;

	if (state == CFS_CLONE_COPYING)
		volume_step(s, CFS_STEP_CLONE, id);
	else if (state != CFS_JOB_REMOVING)
		return false;
	else if (!volume_find_removable(s, id, &body))
		volume_step(s, CFS_STEP_END, id);
	else
		assert_int_equal(state_apply(s, CFS_LOG_UNLINK, 0, CFS_SLOT_NONE, 0, &body,
					     sizeof(body.req) + cfs_le32_to_cpu(body.req.name_len)),
				 0);
	return true;
}

/* Does all that a leader would do in the background. */
static inline void volume_settle(struct state *s)
{
	struct cfs_tree_job job;
	uint32_t slot;
	bool reaped;

	while (cfs_meta_volumes(s->m)->converting)
		volume_step(s, CFS_STEP_CONVERT, 0);
	for (uint64_t id = 0; cfs_meta_next_job(s->m, &id, &job);)
		id += !volume_advance_job(s, id, job.state);
	for (uint64_t id = 0; cfs_meta_next_deleted(s->m, &id, &slot, &reaped);)
		volume_step(s, reaped ? CFS_STEP_FORGET : CFS_STEP_REAP, id);
	while (state_stat(s).purging)
		assert_int_equal(state_apply(s, CFS_LOG_PURGE, 0, CFS_SLOT_NONE, 0, "", 0), 0);
}

static inline unsigned volume_count_keys(struct state *s, enum cfs_key_type type)
{
	struct cfs_key first;
	struct cfs_tx *t;
	MDB_val key, value;
	unsigned n = 0;

	assert_int_equal(cfs_ms_state_rd(s->m, &t), 0);
	cfs_key_init(&first, type);
	for (int rc = cfs_ms_db_seek(t, &first, 1, &key, &value); !rc;
	     rc = cfs_ms_db_next(t, &first, 1, &key, &value))
		n++;
	return n;
}

#endif
