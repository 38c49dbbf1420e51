// SPDX-License-Identifier: MIT
/* lane: gate */
/* test_ops_table.c - the operation table is complete, and agrees with the protocol. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "server/meta/junction/enrol.h"
#include "server/meta/ops.h"
#include "server/meta/cover/cover.h"
#include "server/meta/rollback/rollback.h"
#include "server/meta/volume/inherit.h"

static void test_rows(void **state)
{
	(void)state;
	for (uint32_t opcode = 0; opcode <= UINT16_MAX; opcode++) {
		const struct cfs_meta_op *op = cfs_op_of((uint16_t)opcode);
		const bool mutation = op->kind == CFS_OP_KIND_MUTATION;

		assert_int_equal(mutation, cfs_op_mutates(opcode));
		assert_int_equal(op->footprint != NULL,
				 mutation || opcode == CFS_LOG_UNLINK ||
					 opcode == CFS_LOG_SNAPSHOT || opcode == CFS_LOG_COVER ||
					 opcode == CFS_LOG_ANCHOR || opcode == CFS_LOG_JUNCTION ||
					 opcode == CFS_LOG_ROLLBACK || opcode == CFS_LOG_ENROL ||
					 opcode == CFS_LOG_INHERIT);
		assert_int_equal(op->apply != NULL, mutation || op->kind == CFS_OP_KIND_INTERNAL);
		assert_true(op->read || op->kind != CFS_OP_KIND_READ);
		assert_true(opcode < CFS_LOG_FENCE || !cfs_op_is_request(op));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(test_rows) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
