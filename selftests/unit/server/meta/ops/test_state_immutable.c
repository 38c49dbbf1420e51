// SPDX-License-Identifier: MIT
/* lane: gate */
/*
 * Proves that the state machine enforces CFS_IF_IMMUTABLE for every request that changes an inode
 * or a directory's entries, and that the same requests succeed once the flag is cleared.
 */
#include "selftests/unit/server/meta/state_test.h"

#include "selftests/unit/server/meta/intent_batch.h"

#include <linux/falloc.h>
#include <linux/fs.h>

enum { ROOT = CFS_INO_ROOT };

/* /d/f and /other, both with data. */
struct tree {
	struct state s;
	uint64_t dir, file, other, reserved;
};

enum request {
	CHMOD,
	TRUNCATE,
	SETXATTR,
	COMMIT_INLINE,
	COMMIT_EXTENT,
	FALLOCATE,
	PUNCH_HOLE,
	COPY_TO,
	LINK_FILE,
	INTENT_CHMOD,
	/* the following change the file and its directory */
	UNLINK,
	RENAME_FROM,
	RENAME_OVER,
	EXCHANGE,
	INTENT_UNLINK,
	INTENT_RENAME,
	/* and these only the directory */
	CREATE,
	LINK_INTO,
	RENAME_INTO,
	RENAME_DIR,
	CHMOD_DIR,
	INTENT_CREATE,
	REQUESTS
};

static uint32_t run_intent(struct tree *t, enum request request)
{
	static struct batch b;

	b.n = 0;
	if (request == INTENT_CHMOD)
		batch_chmod(&b, t->dir, t->file, 0600);
	else if (request == INTENT_UNLINK)
		batch_remove(&b, t->dir, "f", t->file, false);
	else if (request == INTENT_RENAME)
		batch_rename(&b, t->dir, "f", t->file, "g", 0);
	else
		batch_create(&b, t->dir, "g", t->reserved, S_IFREG | 0644);
	assert_int_equal(state_req(&t->s, CFS_OP_INTENTS, b.body, b.len), 0);
	return cfs_get_le32(t->s.rep + offsetof(struct cfs_intents_rep, status));
}

static uint32_t run(struct tree *t, enum request request)
{
	struct state *s = &t->s;
	uint64_t copied;

	switch (request) {
	case CHMOD:
		return state_chmod(s, t->file, 0600);
	case TRUNCATE:
		return state_truncate(s, t->file, 0);
	case SETXATTR:
		return state_setxattr(s, t->file, "user.a", "v", 1, 0);
	case COMMIT_INLINE:
		return state_commit_inline(s, t->file, "new", 3);
	case COMMIT_EXTENT:
		return state_commit(s, t->file, 0, 0, &(struct ext){ .len = 10, .seq = s->index },
				    1);
	case FALLOCATE:
		return state_fallocate(s, t->file, 0, 0, 65536);
	case PUNCH_HOLE:
		return state_fallocate(s, t->file, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0,
				       9);
	case COPY_TO:
		return state_copy(s, t->other, 0, t->file, 0, 8192, &copied);
	case LINK_FILE:
		return state_link(s, t->file, ROOT, "g");
	case UNLINK:
		return state_remove(s, t->dir, "f", false);
	case RENAME_FROM:
		return state_rename(s, t->dir, "f", ROOT, "g", 0);
	case RENAME_OVER:
		return state_rename(s, ROOT, "other", t->dir, "f", 0);
	case EXCHANGE:
		return state_rename(s, ROOT, "other", t->dir, "f", RENAME_EXCHANGE);
	case CREATE:
		return state_mknode(s, &(struct mk){ .dir = t->dir, .name = "g", .mode = S_IFREG },
				    NULL);
	case LINK_INTO:
		return state_link(s, t->other, t->dir, "g");
	case RENAME_INTO:
		return state_rename(s, ROOT, "other", t->dir, "g", 0);
	case RENAME_DIR:
		return state_rename(s, ROOT, "d", ROOT, "e", 0);
	case CHMOD_DIR:
		return state_chmod(s, t->dir, 0700);
	default:
		return run_intent(t, request);
	}
}

static uint64_t make_file(struct state *s, uint64_t dir, const char *name)
{
	const uint64_t ino = state_file(s, dir, name);
	const struct ext extent = { .len = 8192, .seq = s->index };

	assert_int_equal(state_commit(s, ino, 0, 8192, &extent, 1), 0);
	return ino;
}

static void set_flag(struct state *s, uint64_t ino, uint32_t valid)
{
	assert_int_equal(state_setattr(s, ino, valid, &(struct cfs_setattr_req){ .ino = 0 }), 0);
}

static void check_request(enum request request, bool on_dir)
{
	static struct tree t;
	struct cfs_attr before, after;
	uint64_t ino;

	state_start(&t.s);
	t.dir = state_mkdir(&t.s, ROOT, "d");
	t.file = make_file(&t.s, t.dir, "f");
	t.other = make_file(&t.s, ROOT, "other");
	assert_int_equal(state_req(&t.s, CFS_OP_RESERVE, NULL, 0), 0);
	t.reserved = cfs_get_le64(t.s.rep);
	ino = on_dir ? t.dir : t.file;
	set_flag(&t.s, ino, CFS_SA_IMMUTABLE);
	before = state_attr(&t.s, ino);
	if (run(&t, request) != EPERM)
		fail_msg("request %d is not refused", request);
	after = state_attr(&t.s, ino);
	assert_memory_equal(&before, &after, sizeof(before));
	set_flag(&t.s, ino, CFS_SA_MUTABLE);
	if (run(&t, request))
		fail_msg("request %d fails without the flag", request);
	state_stop(&t.s);
}

static void test_immutable_file(void **unused)
{
	(void)unused;
	for (enum request request = CHMOD; request < CREATE; request++)
		check_request(request, false);
}

static void test_immutable_directory(void **unused)
{
	(void)unused;
	for (enum request request = UNLINK; request < REQUESTS; request++)
		check_request(request, true);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_immutable_file),
		cmocka_unit_test(test_immutable_directory),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
