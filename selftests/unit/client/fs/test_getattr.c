// SPDX-License-Identifier: MIT
/*
 * getattr returns no reply that a write-back has overtaken, also if a reclaim and then a recall race
 * with one call.
 * lane: gate
 */
#define cfs_data_exclusive_seq fake_exclusive_seq
#define cfs_data_find fake_find
#define cfs_data_put fake_put
#define cfs_op_call_want fake_call
#define cfs_op_entry fake_entry
#define cfs_op_guard fake_guard
#define cfs_op_ttl fake_ttl
#define cfs_op_unguard fake_unguard
#include "client/fs/attr.c" // NOLINT(bugprone-suspicious-include): its callees are replaced

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { INO = 7 };

/* Each race stores one more byte after the leader has replied. */
static uint32_t races_left, stored_bytes;
static unsigned references;

struct cfs_data *fake_find(struct cfs_client *c, uint64_t ino)
{
	(void)c, (void)ino;
	references++;
	return (struct cfs_data *)(void *)&references;
}

void fake_put(struct cfs_data *d)
{
	references -= d != NULL;
}

/* The file is closed, so only a reference keeps its state through a recall. */
uint32_t fake_exclusive_seq(struct cfs_client *c, uint64_t ino)
{
	(void)c, (void)ino;
	return references ? stored_bytes : 0;
}

int fake_call(struct cfs_op *op, struct cfs_op_req *r, size_t want)
{
	struct cfs_attr_rep *rep = r->rep;

	(void)op;
	memset(rep, 0, want);
	rep->attr.ino = cfs_cpu_to_le64(INO);
	rep->attr.size = cfs_cpu_to_le64(stored_bytes);
	if (races_left) {
		races_left--;
		stored_bytes++;
	}
	return 0;
}

void fake_entry(struct cfs_client *c, const struct cfs_attr *attr, uint32_t valid, uint64_t since,
		const struct cfs_ttl *ttl, struct cfs_entry *e)
{
	(void)c, (void)valid, (void)since, (void)ttl;
	e->attr = *attr;
}

struct cfs_ttl fake_ttl(struct cfs_client *c, uint64_t ino)
{
	(void)c, (void)ino;
	return (struct cfs_ttl){ 0 };
}

void fake_guard(struct cfs_op *op)
{
	(void)op;
}

void fake_unguard(struct cfs_op *op)
{
	(void)op;
}

static void test_overtaken_replies_are_not_returned(void **state)
{
	static struct cfs_client client;
	struct cfs_op op = { .c = &client };
	struct cfs_entry entry = { 0 };

	(void)state;
	for (uint32_t races = 0; races <= 3; races++) {
		races_left = races;
		assert_int_equal(cfs_fs_getattr(&op, INO, NULL, &entry), 0);
		assert_int_equal(cfs_le64_to_cpu(entry.attr.size), stored_bytes);
		assert_int_equal(references, 0);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_overtaken_replies_are_not_returned),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
