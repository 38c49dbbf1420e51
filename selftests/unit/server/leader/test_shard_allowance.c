// SPDX-License-Identifier: MIT
/* lane: gate */
/* What an allowance has covered is stored, also when the usage grows past it and the leader changes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "selftests/lib/c/shard_world.h"
#include "server/meta/meta_i.h"
#include "server/meta/volume/volume.h"

enum { ROOT = CFS_INO_ROOT, REG = S_IFREG | 0644, DIR = S_IFDIR | 0755, LIMIT = CFS_ALLOC_BLOCK };

static struct {
	struct world *w;
	struct client *c;
	uint64_t dir, file, linked;
	_Alignas(8) char buf[1024];
} f;

static uint32_t request(enum cfs_opcode opcode, const void *body, size_t len)
{
	const uint64_t tag = client_send(f.c, opcode, cfs_op_mutates(opcode) ? 0 : -1, body, len);

	world_answer_all(f.w, 0);
	return client_reply(f.c, tag, NULL);
}

static uint32_t allowance(uint64_t need)
{
	const struct cfs_allowance_req req = { cfs_cpu_to_le64(f.file), cfs_cpu_to_le64(need) };

	return request(CFS_OP_ALLOWANCE, &req, sizeof(req));
}

/* The directory has room for one block, and a second name of a file that is charged elsewhere. */
static int setup(void **state)
{
	struct cfs_volume_req limit = { .args.limit.bytes = cfs_cpu_to_le64(LIMIT),
					.action = cfs_cpu_to_le32(CFS_CONTROL_LIMIT_DIR),
					.flags = cfs_cpu_to_le32(CFS_VOLUME_ADMIN) };

	(void)state;
	f.w = world_new();
	f.c = client_new(f.w, "writer");
	f.dir = client_create(f.c, ROOT, "dir", DIR, 0, NULL);
	f.linked = client_create(f.c, ROOT, "linked", REG, 0, NULL);
	assert_int_equal(request(CFS_OP_COMMIT, f.buf, body_commit(f.buf, f.linked, "data")), 0);
	assert_int_equal(request(CFS_OP_LINK, f.buf, body_link(f.buf, f.linked, f.dir, "link")), 0);
	limit.ino = cfs_cpu_to_le64(f.dir);
	assert_int_equal(request(CFS_OP_CONTROL, &limit, sizeof(limit)), 0);
	f.file = client_create(f.c, f.dir, "file", REG, CFS_MK_LEASE, NULL);
	assert_int_equal(allowance(LIMIT), 0);
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	world_free(f.w);
	return 0;
}

static void reclaim_from_new_leader(uint64_t ceiling)
{
	const size_t len = body_lease(f.buf, f.file, CFS_LEASE_EXCL, true, CFS_RECLAIM_LAST);
	struct cfs_lease_item *item = (void *)(f.buf + sizeof(struct cfs_lease_list));

	memcpy(item->pad, &(cfs_le64){ cfs_cpu_to_le64(ceiling / CFS_ALLOC_BLOCK) },
	       sizeof(item->pad));
	world_new_leader(f.w);
	assert_int_equal(request(CFS_OP_RECLAIM, f.buf, len), 0);
}

static void a_promise_outlives_the_room(void **state)
{
	(void)state;
	assert_int_equal(request(CFS_OP_UNLINK, f.buf,
				 body_unlink(f.buf, ROOT, "linked", false, 0, false)),
			 0);
	reclaim_from_new_leader(LIMIT);
	assert_int_equal(request(CFS_OP_COMMIT, f.buf, body_commit(f.buf, f.file, "accepted")), 0);
	assert_int_equal(allowance(LIMIT + CFS_ALLOC_BLOCK), EDQUOT);
}

static void a_false_claim_is_cut(void **state)
{
	(void)state;
	reclaim_from_new_leader(1024 * CFS_MIB);
	assert_int_equal(allowance(65 * CFS_MIB), EDQUOT);
}

/* It can come under the limit without a recall. */
static void a_file_with_two_names_needs_an_allowance(void **state)
{
	struct cfs_open_rep rep;

	(void)state;
	assert_int_equal(client_open(f.c, f.linked, CFS_LEASE_EXCL, 0, &rep), 0);
	assert_true(cfs_le32_to_cpu(rep.valid) & CFS_V_LIMITED);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_promise_outlives_the_room, setup, teardown),
		cmocka_unit_test_setup_teardown(a_false_claim_is_cut, setup, teardown),
		cmocka_unit_test_setup_teardown(a_file_with_two_names_needs_an_allowance, setup,
						teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
