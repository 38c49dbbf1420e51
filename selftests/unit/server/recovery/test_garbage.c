// SPDX-License-Identifier: MIT
/* lane: gate */
/*
 * A garbage pass over 4,800 targets runs in 32 lanes and ends within five days, also if the
 * leader changes. Only garbage.c is linked: each fake sweep takes all the time that it is allowed.
 */
#include "server/meta/generation.h"
#include "server/recovery/recovery_i.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define TARGETS 4800u
#define TICK_NS (10 * CFS_NSEC_PER_SEC)
#define HOUR_NS (DAY_NS / 24)

struct sweep {
	uint64_t end_ns; /* 0: idle */
	uint32_t target;
};

static struct fixture {
	uint64_t now_ns;
	struct cfs_recovery recovery;
	struct cfs_map map;
	struct cfs_target targets[TARGETS];
	struct sweep lanes[GARBAGE_LANES_MAX];
	unsigned n_lanes, swept[TARGETS];
} f;

static uint64_t boot_ns(struct cfs_clock *clock)
{
	(void)clock;
	return f.now_ns;
}

uint64_t cfs_recovery_shared_ns(const struct cfs_recovery *r)
{
	return recovery_now(r);
}

uint64_t cfs_recovery_live_objects(const struct cfs_recovery *r)
{
	return r->map->n_targets * 1000000ull;
}

struct cfs_shard_view *cfs_directory_view(const struct cfs_directory *d)
{
	static struct cfs_shard_view no_shards;

	(void)d;
	return &no_shards;
}

bool cfs_meta_holds_deletion(struct cfs_meta *m)
{
	(void)m;
	return false;
}

uint64_t cfs_meta_sessions_ended(struct cfs_meta *m)
{
	(void)m;
	return 1;
}

struct sweep *cfs_sweep_new(struct cfs_recovery *r)
{
	(void)r;
	assert_true(f.n_lanes < GARBAGE_LANES_MAX);
	return &f.lanes[f.n_lanes++];
}

bool cfs_sweep_busy(const struct sweep *s)
{
	return s && s->end_ns;
}

void cfs_sweep_start(struct sweep *s, const uint32_t *targets, uint32_t count,
		     enum cfs_list_filter filter)
{
	(void)s;
	(void)targets;
	fail_msg("%u targets without strays are swept with filter %d", count, filter);
}

void cfs_sweep_start_timed(struct sweep *s, uint32_t target, uint64_t limit_ns)
{
	assert_false(cfs_sweep_busy(s));
	*s = (struct sweep){ f.now_ns + limit_ns, target };
}

static int setup(void **unused)
{
	static const struct cfs_clock_ops ops = { .boot_ns = boot_ns };
	static struct cfs_clock clock = { &ops };

	(void)unused;
	memset(&f, 0, sizeof(f));
	f.now_ns = 17 * DAY_NS;
	f.map.targets = f.targets;
	f.map.n_targets = TARGETS;
	f.recovery.map = &f.map;
	f.recovery.p.clock = &clock;
	for (uint32_t i = 0; i < TARGETS; i++)
		f.targets[i].id = i;
	return 0;
}

/* The sweeps that the last leader had begun are lost. */
static void lead_for(uint64_t term_ns)
{
	memset(f.lanes, 0, sizeof(f.lanes));
	cfs_garbage_lead(&f.recovery);
	for (const uint64_t end_ns = f.now_ns + term_ns; f.now_ns <= end_ns; f.now_ns += TICK_NS) {
		for (struct sweep *s = f.lanes; s < f.lanes + f.n_lanes; s++) {
			if (!s->end_ns || s->end_ns > f.now_ns)
				continue;
			f.swept[s->target]++;
			s->end_ns = 0;
		}
		cfs_garbage_schedule(&f.recovery);
	}
}

static void a_pass_sweeps_each_target_once(void **unused)
{
	(void)unused;
	lead_for(5 * DAY_NS - HOUR_NS); /* the next pass has not finished a target by then */
	assert_int_equal(f.n_lanes, 32);
	for (uint32_t i = 0; i < TARGETS; i++)
		assert_int_equal(f.swept[i], 1);
}

static void no_target_misses_its_turn_at_an_election(void **unused)
{
	(void)unused;
	for (unsigned hours = 0; hours <= 5 * 24; hours += 3)
		lead_for(3 * HOUR_NS);
	for (uint32_t i = 0; i < TARGETS; i++)
		assert_int_not_equal(f.swept[i], 0);
}

static void garbage_is_pending_until_the_second_sweep(void **unused)
{
	(void)unused;
	f.recovery.meta = (struct cfs_meta *)&f; /* The fakes do not read it. */
	f.recovery.sessions_ended = cfs_meta_sessions_ended(f.recovery.meta);
	f.targets[0].up = true;
	assert_false(cfs_recovery_garbage_pending(&f.recovery));
	cfs_recovery_note_strays(&f.recovery, 0);
	assert_true(cfs_recovery_garbage_pending(&f.recovery));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(a_pass_sweeps_each_target_once, setup),
		cmocka_unit_test_setup(no_target_misses_its_turn_at_an_election, setup),
		cmocka_unit_test_setup(garbage_is_pending_until_the_second_sweep, setup),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
