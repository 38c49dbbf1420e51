// SPDX-License-Identifier: MIT
/* lane: gate */
/* Checks each row of the role table, and that no pair of states makes the agents disagree. */
#include "base/base.h"
#include "tools/mirror-agent/roles.h"

#include <setjmp.h>
#include <stdarg.h>

/* cmocka needs the headers above. */
#include <cmocka.h>

#define END(role_, base_, ...)                                                               \
	{                                                                                    \
		.mirror = {.role = CFS_MIRROR_##role_, .base.serial = (base_), __VA_ARGS__ } \
	}
#define RECEIVING(serial_) .work = CFS_MIRROR_RECEIVING, .next.serial = (serial_)
#define ORDER(name) .orders = CFS_ORDER_##name
#define LEVEL_6(rounds_) .agent = CFS_AGENT_LEVEL_6, .rounds = (rounds_)
#define MOVED .orders = (CFS_ORDER_MEMBER | CFS_ORDER_MOVED)

static const struct row {
	struct cfs_end_state own, peer;
	enum cfs_agent_step_kind kind;
	uint64_t serial;
} rows[] = {
	{ END(PRIMARY, 1), END(REPLICA, 1), CFS_STEP_WAIT, 0 },
	{ END(PRIMARY, 0), END(REPLICA, 0), CFS_STEP_SEND, 0 },
	{ END(PRIMARY, 1), END(REPLICA, 1, .syncs_asked = 1), CFS_STEP_SEND, 0 },
	{ END(PRIMARY, 0), END(REPLICA, 0, ORDER(PAUSE)), CFS_STEP_WAIT, 0 },
	{ END(PRIMARY, 1, .next.serial = 2), END(REPLICA, 1, RECEIVING(2)), CFS_STEP_SEND, 2 },
	{ END(PRIMARY, 1, .next.serial = 2), END(REPLICA, 2), CFS_STEP_ADVANCE, 2 },
	{ END(PRIMARY, 1), END(REPLICA, 0), CFS_STEP_ADVANCE, 0 },
	{ END(REPLICA, 1, RECEIVING(2)), END(PRIMARY, 1, .next.serial = 3), CFS_STEP_REVERT, 0 },
	{ END(REPLICA, 1, .work = CFS_MIRROR_BROKEN), END(PRIMARY, 1), CFS_STEP_REVERT, 0 },
	{ END(PRIMARY, 1, ORDER(RESTART)), END(REPLICA, 1), CFS_STEP_RESTARTED, 0 },
	{ END(PRIMARY, 1), END(REPLICA, 1, ORDER(PROMOTE)), CFS_STEP_SEND, 0 },
	{ END(FROZEN, 1), END(REPLICA, 1, ORDER(PROMOTE)), CFS_STEP_SEND, 0 },
	{ END(FROZEN, 1, .final = 1), END(REPLICA, 1, ORDER(PROMOTE)), CFS_STEP_HAND_OVER, 1 },
	{ END(FROZEN, 1, .final = 1), END(REPLICA, 1), CFS_STEP_THAW, 0 },
	{ END(REPLICA, 1), END(REPLICA, 1, .term = 1), CFS_STEP_TAKE_OVER, 1 },
	{ END(PRIMARY, 1, ORDER(RESYNC)), END(PRIMARY, 1), CFS_STEP_FREEZE, 0 },
	{ END(FROZEN, 1, ORDER(RESYNC), .next.serial = 2), END(PRIMARY, 2), CFS_STEP_YIELD, 2 },
	{ END(REPLICA, 3, ORDER(RESYNC)), END(PRIMARY, 1), CFS_STEP_YIELD, 0 },
	{ END(PRIMARY, 1, ORDER(RESYNC)), END(PRIMARY, 1, ORDER(RESYNC)), CFS_STEP_CONFLICT, 0 },
	{ END(PRIMARY, 1), END(PRIMARY, 1, .term = 1), CFS_STEP_CONFLICT, 0 },
	{ END(PRIMARY, 1), END(REPLICA, 3), CFS_STEP_CONFLICT, 0 },
	{ END(PRIMARY, 1), END(REPLICA, 1, .term = 1), CFS_STEP_CONFLICT, 0 },
	{ END(REPLICA, 1, ORDER(MEMBER)), END(PRIMARY, 0, MOVED), CFS_STEP_YIELD, 0 },
	{ END(REPLICA, 3, MOVED), END(PRIMARY, 1, ORDER(MEMBER)), CFS_STEP_YIELD, 0 },
	{ END(REPLICA, 0, ORDER(MEMBER), .term = 1), END(PRIMARY, 0, MOVED), CFS_STEP_YIELD, 0 },
	{ END(REPLICA, 0, ORDER(MEMBER)), END(PRIMARY, 0, MOVED), CFS_STEP_RECEIVE, 0 },
	{ END(REPLICA, 1, ORDER(MEMBER)), END(PRIMARY, 0, ORDER(MEMBER)), CFS_STEP_CONFLICT, 0 },
	{ END(REPLICA, 1), END(PRIMARY, 0, MOVED), CFS_STEP_CONFLICT, 0 },
	{ END(REPLICA, 1, LEVEL_6(1)), END(PRIMARY, 3, LEVEL_6(3)), CFS_STEP_YIELD, 0 },
	{ END(REPLICA, 1, LEVEL_6(4)), END(PRIMARY, 3, LEVEL_6(3)), CFS_STEP_CONFLICT, 0 },
	{ END(REPLICA, 4, LEVEL_6(1)), END(PRIMARY, 3, LEVEL_6(3)), CFS_STEP_CONFLICT, 0 },
	{ END(REPLICA, 1, LEVEL_6(1), .term = 1), END(PRIMARY, 3, LEVEL_6(3)), CFS_STEP_CONFLICT,
	  0 },
	{ END(REPLICA, 1, LEVEL_6(1)), END(PRIMARY, 3, .rounds = 3), CFS_STEP_CONFLICT, 0 },
};

static void test_table(void **state)
{
	(void)state;
	for (size_t i = 0; i < CFS_ARRAY_SIZE(rows); i++) {
		const struct cfs_agent_step step = cfs_roles_decide(&rows[i].own, &rows[i].peer);

		if (step.kind != rows[i].kind || step.serial != rows[i].serial)
			fail_msg("row %zu: step %d, serial %d", i, (int)step.kind,
				 (int)step.serial);
	}
}

enum { STATES = 3 * 3 * 3 * 3 * 16 * 2 };

static unsigned take_digit(unsigned *number, unsigned radix)
{
	const unsigned digit = *number % radix;

	*number /= radix;
	return digit;
}

static struct cfs_end_state nth_state(unsigned n)
{
	const unsigned variant = take_digit(&n, 3);
	struct cfs_end_state s = { .caught_up = variant == 2 };

	s.mirror.role = CFS_MIRROR_PRIMARY + take_digit(&n, 3);
	s.mirror.base.serial = take_digit(&n, 3);
	s.mirror.next.serial = take_digit(&n, 3);
	s.mirror.orders = take_digit(&n, 16);
	s.mirror.term = take_digit(&n, 2);
	s.mirror.work = s.mirror.role == CFS_MIRROR_REPLICA ? variant : CFS_MIRROR_IDLE;
	s.mirror.final = s.mirror.role == CFS_MIRROR_FROZEN && variant;
	return s;
}

static bool is_safe(const struct cfs_end_state *a, const struct cfs_end_state *b)
{
	const struct cfs_agent_step own = cfs_roles_decide(a, b), peer = cfs_roles_decide(b, a);
	const bool same_base = a->mirror.base.serial == b->mirror.base.serial;

	switch (own.kind) {
	case CFS_STEP_SEND:
		return peer.kind == CFS_STEP_RECEIVE && own.serial == peer.serial;
	case CFS_STEP_RECEIVE:
		return peer.kind == CFS_STEP_SEND && same_base &&
		       a->mirror.role == CFS_MIRROR_REPLICA;
	case CFS_STEP_CONFLICT:
		return peer.kind == CFS_STEP_CONFLICT;
	case CFS_STEP_YIELD:
		return (a->mirror.orders & CFS_ORDER_RESYNC) && peer.kind != CFS_STEP_YIELD;
	case CFS_STEP_HAND_OVER:
		return same_base && a->mirror.final && !a->mirror.next.serial;
	case CFS_STEP_TAKE_OVER:
		return same_base && b->mirror.role == CFS_MIRROR_REPLICA &&
		       peer.kind == CFS_STEP_WAIT;
	default:
		return true;
	}
}

static void test_all_pairs(void **state)
{
	static struct cfs_end_state states[STATES];

	(void)state;
	for (unsigned i = 0; i < STATES; i++)
		states[i] = nth_state(i);
	for (unsigned i = 0; i < STATES; i++)
		for (unsigned k = 0; k < STATES; k++)
			if (!is_safe(&states[i], &states[k]))
				fail_msg("states %u and %u", i, k);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(test_table),
					    cmocka_unit_test(test_all_pairs) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
