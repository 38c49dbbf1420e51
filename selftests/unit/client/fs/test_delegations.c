// SPDX-License-Identifier: MIT
/*
 * The table of delegations keeps a directory that is in use, and no stale copy of a revoked one.
 * lane: gate
 */
#include "client/fs/delegations.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

enum { PARENT = 7, MANY = 20 * CFS_DELEGATION_SETS * CFS_DELEGATION_WAYS, HOUR_MS = 3600000 };

static struct cfs_delegations table;

static void test_new_subdirectories_do_not_displace_their_parent(void **state)
{
	(void)state;
	for (uint64_t child = PARENT + 1; child < MANY; child++) {
		cfs_delegation_grant(&table, PARENT, (struct cfs_delegation_terms){ 0 });
		cfs_delegation_grant(&table, child, (struct cfs_delegation_terms){ 0 });
		assert_int_equal(cfs_delegation_state(&table, PARENT), CFS_DELEGATION_HELD);
		assert_int_equal(cfs_delegation_state(&table, child), CFS_DELEGATION_HELD);
	}
	assert_int_equal(cfs_delegation_state(&table, PARENT + 1), CFS_DELEGATION_UNKNOWN);
}

static void test_a_revoked_delegation_does_not_return(void **state)
{
	(void)state;
	cfs_delegation_grant(&table, PARENT, (struct cfs_delegation_terms){ 0 });
	cfs_delegation_revoke(&table, PARENT, HOUR_MS);
	assert_int_equal(cfs_delegation_state(&table, PARENT), CFS_DELEGATION_DENIED);
	for (uint64_t other = PARENT + 1; other < MANY; other++) {
		cfs_delegation_grant(&table, other, (struct cfs_delegation_terms){ 0 });
		assert_int_not_equal(cfs_delegation_state(&table, PARENT), CFS_DELEGATION_HELD);
	}
	cfs_delegation_revoke(&table, 0, 0);
	assert_int_equal(cfs_delegation_state(&table, MANY - 1), CFS_DELEGATION_UNKNOWN);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_new_subdirectories_do_not_displace_their_parent),
		cmocka_unit_test(test_a_revoked_delegation_does_not_return),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
