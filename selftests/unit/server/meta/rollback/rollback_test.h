/* SPDX-License-Identifier: MIT */
/* rollback_test.h - runs rollback jobs as a leader would, and describes trees. */
#ifndef CFS_SELFTESTS_ROLLBACK_TEST_H
#define CFS_SELFTESTS_ROLLBACK_TEST_H

#include "base/hash.h"
#include "selftests/unit/server/meta/volume/volume_test.h"
#include "server/meta/rollback/rollback.h"

struct run {
	uint64_t top, id;
	uint32_t uid;
	uint32_t backup; /* its slot */
	unsigned steps, n_actions, performed;
	unsigned lose_one_in; /* of the actions, as by a change of leader; 0: none */
	struct {
		uint32_t len;
		uint8_t bytes[1024];
	} actions[CFS_ROLLBACK_ACTIONS_MAX];
	struct cfs_rollback job;
};

static inline uint32_t run_start(struct state *s, struct run *run, uint64_t top, uint64_t source,
				 const char *name, uint32_t uid)
{
	char backup[32];

	snprintf(backup, sizeof(backup), "backup-%llu", (unsigned long long)s->index);
	*run = (struct run){ .top = top, .uid = uid, .backup = volume_snapshot(s, top, backup) };
	if (!CALL(s, CFS_CONTROL_ROLLBACK, .ino = top, .source = source, .name = name,
		  .args.rollback.backup = cfs_ino_in_slot(top, run->backup), .caller.uid = uid))
		run->id = cfs_get_le64(s->rep);
	return s->status;
}

static inline void run_note_action(void *arg, const void *body, uint32_t len)
{
	struct run *run = arg;

	assert_true(run->n_actions < CFS_ROLLBACK_ACTIONS_MAX);
	run->actions[run->n_actions].len = len;
	memcpy(run->actions[run->n_actions++].bytes, body, len);
}

/* False once the job has finished. */
static inline bool run_plan(struct state *s, struct run *run)
{
	uint64_t id = run->id;

	assert_true(++run->steps < 100000);
	volume_step(s, CFS_STEP_ROLLBACK, id);
	assert_true(cfs_meta_next_rollback(s->m, &id, &run->job) && id == run->id);
	run->n_actions = 0;
	cfs_meta_rollback_actions(s->m, id, run_note_action, run);
	return run->job.phase < CFS_ROLLBACK_DONE;
}

/* The leader may log them in any order. */
static inline void run_perform(struct state *s, struct run *run)
{
	static struct cfs_footprint fp;

	for (unsigned i = 0; i < run->n_actions; i++) {
		const unsigned at = run->steps % 4 == 1 ? run->n_actions - 1 - i : i;
		const void *body = run->actions[at].bytes;
		const uint32_t len = run->actions[at].len;
		uint32_t status;

		if (run->lose_one_in && !(cfs_hash_u64(s->index + i) % run->lose_one_in))
			continue;
		status = cfs_meta_footprint(s->m, CFS_LOG_ROLLBACK, body, len, &fp);
		assert_true(status ? status == ESTALE : fp.n_keys && fp.n_breaks);
		assert_int_equal(state_apply(s, CFS_LOG_ROLLBACK, 0, CFS_SLOT_NONE, 0, body, len),
				 status);
		run->performed += !status;
	}
}

static inline void run_finish(struct state *s, struct run *run)
{
	while (run_plan(s, run))
		run_perform(s, run);
}

static inline void run_end(struct state *s, const struct run *run)
{
	assert_int_equal(CALL(s, CFS_CONTROL_ROLLBACK_END, .ino = run->top,
			      .args.rollback_job.id = run->id, .caller.uid = run->uid),
			 0);
}

/* Why the finished job has not restored that path, or 0. */
static inline uint64_t run_miss(struct state *s, const struct run *run, const char *path)
{
	const size_t at = sizeof(struct cfs_rollback_rep);

	for (uint64_t n = 1; !CALL(s, CFS_QUERY_ROLLBACK, .ino = run->top,
				   .args.rollback_job.id = run->id, .args.rollback_job.miss = n,
				   .caller.uid = run->uid);
	     n++)
		if (s->rep_len == at + strlen(path) && !memcmp(s->rep + at, path, strlen(path)))
			return cfs_get_le64(s->rep + offsetof(struct cfs_rollback_rep, status));
	return 0;
}

static inline uint64_t child_of(struct state *s, uint64_t dir, const char *name)
{
	uint64_t ino = 0;

	return state_lookup(s, dir, name, &ino) ? 0 : ino;
}

/* Of the bytes, however the extents are split. */
static inline uint64_t data_digest(struct state *s, uint64_t ino)
{
	static struct ext extents[1024];
	const uint64_t size = cfs_le64_to_cpu(state_attr(s, ino).size);
	uint64_t digest = size, off = 0;
	struct cfs_open_rep rep;

	do {
		const unsigned n = state_extents(s, ino, off, extents, CFS_ARRAY_SIZE(extents));

		memcpy(&rep, s->rep, sizeof(rep));
		for (uint32_t i = 0; i < cfs_le32_to_cpu(rep.inline_len); i++)
			digest = cfs_hash_u64(digest + s->rep[sizeof(rep) + i]);
		for (const struct ext *e = extents; e < extents + n; e++)
			for (uint64_t at = cfs_max(e->off, off); e->seq && at < e->off + e->len;
			     at++)
				digest += cfs_hash_u64(cfs_hash_u64(e->seq << 32 | at) +
						       e->obj_off + at - e->off);
		off = cfs_le64_to_cpu(rep.extents_end);
	} while (off < size);
	return digest;
}

#endif
