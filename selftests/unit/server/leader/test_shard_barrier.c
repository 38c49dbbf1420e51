// SPDX-License-Identifier: MIT
/* lane: gate */
/* A rename cannot bring dirty data into a directory behind the barrier of its snapshot. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "selftests/lib/c/shard_world.h"
#include "server/meta/meta_i.h"

#include <claudefs/wire_volume.h>
#include <sys/stat.h>

enum { ROOT = CFS_INO_ROOT, REG = S_IFREG | 0600, DIR = S_IFDIR | 0755 };

static struct {
	struct world *w;
	struct client *admin, *writer;
	uint64_t in, out, dirty;
	_Alignas(8) char buf[1024];
} f;

static int setup(void **state)
{
	(void)state;
	f.w = world_new();
	f.w->meta->st.level = CFS_LEVEL_2;
	f.admin = client_new(f.w, "admin");
	f.writer = client_new(f.w, "writer");
	f.in = client_create(f.writer, ROOT, "in", DIR, 0, NULL);
	f.out = client_create(f.writer, ROOT, "out", DIR, 0, NULL);
	f.dirty = client_create(f.writer, f.out, "dirty", REG, CFS_MK_LEASE, NULL);
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	world_free(f.w);
	return 0;
}

static uint64_t send_snapshot(void)
{
	return client_send(f.admin, CFS_OP_MKNODE, 0, f.buf,
			   body_mknode(f.buf, cfs_ino_in_slot(f.in, CFS_SLOT_SNAPDIR), "s", DIR,
				       0));
}

static uint64_t send_rename(void)
{
	return client_send(f.writer, CFS_OP_RENAME, 0, f.buf,
			   body_rename(f.buf, f.out, "dirty", f.in, "dirty", 0));
}

static void a_later_rename_waits(void **state)
{
	uint64_t snapshot;

	(void)state;
	client_create(f.writer, f.in, "slow", REG, CFS_MK_LEASE, NULL);
	snapshot = send_snapshot();
	assert_int_equal(client_reply(f.writer, send_rename(), NULL), CFS_E_GRACE);
	world_answer_all(f.w, 0);
	assert_int_equal(client_reply(f.admin, snapshot, NULL), 0);
}

static void a_rename_in_the_log_has_its_file_recalled(void **state)
{
	struct brk recall;

	(void)state;
	f.w->manual = true;
	send_rename();
	send_snapshot();
	client_break(f.writer, &recall);
	assert_int_equal(recall.items[0].ino, f.dirty);
	assert_int_equal(recall.items[0].flags, CFS_BRK_DATA);
	client_answer(f.writer, &recall, 0);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_later_rename_waits, setup, teardown),
		cmocka_unit_test_setup_teardown(a_rename_in_the_log_has_its_file_recalled, setup,
						teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
