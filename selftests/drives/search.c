// SPDX-License-Identifier: MIT
/*
 * search.c - the drive search: runs a store's life once for each device operation, fault shape and
 * error (docs/internals/simulation.md). Prints TAP.
 *
 *     search SEED EVERY       runs one in EVERY cases
 *     search SEED case CASE   replays one case, with a trace
 */
#include "base/hash.h"
#include "base/log.h"
#include "base/test_assert.h"
#include "selftests/drives/life.h"
#include "selftests/lib/sim/small_limits.h"

#include <errno.h>
#include <inttypes.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

/*
 * These are blk_errors[] of Linux's block/blk-core.c, EPERM of a write-protected device, and the
 * results of user/dev/nvme_cmd.c. ENOSPC is last: a journal waits for space, so it must not last.
 */
static const int errors[] = { EIO,	    ENODATA,   EILSEQ, ETIMEDOUT, ENOLINK, EREMOTEIO,
			      EBADE,	    ENOMEM,    EBUSY,  EAGAIN,	  ENODEV,  EOPNOTSUPP,
			      ETOOMANYREFS, EOVERFLOW, ETIME,  EINVAL,	  EPERM,   EACCES,
			      EROFS,	    ENXIO,     ENOSPC };

static const struct fault_shape shapes[] = {
	{ "one failure", SPAN_ONCE, .reads = true, .changes = true },
	{ "one lost completion", SPAN_ONCE, .changes = true, .applied = true },
	{ "a failed flush among writes", SPAN_ONCE, .changes = true, .only_overtaken = true },
	{ "a burst of failures", SPAN_BURST, .reads = true, .changes = true },
	{ "seconds of lost completions", SPAN_SECONDS, .changes = true, .applied = true },
	{ "seconds without reads", SPAN_SECONDS, .reads = true },
	{ "seconds without writes", SPAN_SECONDS, .changes = true },
	{ "seconds without the drive", SPAN_SECONDS, .reads = true, .changes = true },
	{ "a read-only drive", SPAN_EVER, .changes = true },
	{ "a briefly unreadable block", SPAN_START, .reads = true, .blocks = 1 },
	{ "a briefly unreadable range", SPAN_START, .reads = true, .blocks = 128 },
	{ "an unreadable block", SPAN_EVER, .reads = true, .blocks = 1 },
	{ "an unwritable block", SPAN_EVER, .changes = true, .blocks = 1 },
	{ "a dead block", SPAN_EVER, .reads = true, .changes = true, .blocks = 1 },
	{ "one misread", SPAN_ONCE, .reads = true, .silent = true },
	{ "seconds of misreads", SPAN_SECONDS, .reads = true, .silent = true },
	{ "a briefly wrong bit", SPAN_START, .reads = true, .silent = true, .blocks = 1 },
	{ "a wrong bit", SPAN_EVER, .reads = true, .silent = true, .blocks = 1 },
	{ "a read-only zone", SPAN_EVER, .blocks = FAULT_ZONE_BLOCKS, .zone = CFS_ZONE_READONLY },
	{ "an offline zone", SPAN_EVER, .reads = true, .changes = true, .blocks = FAULT_ZONE_BLOCKS,
	  .zone = CFS_ZONE_OFFLINE },
};

static const char *const kind_names[DRIVE_KINDS] = { "plain", "indexed", "zoned" };

/* It is shared with the child that runs the cases, so that the search outlives a violation. */
struct search {
	uint64_t seed, every;
	uint32_t ops[DRIVE_KINDS];
	uint64_t next, end, runs;
	struct reached reached;
};

#define DENSE_SAMPLE 20U /* with at least one case in so many, rare states are required */
#define CASES_PER_OP (DRIVE_KINDS * CFS_ARRAY_SIZE(shapes) * CFS_ARRAY_SIZE(errors))

static const struct fault_shape *shape_of(uint64_t number)
{
	return &shapes[number / CFS_ARRAY_SIZE(errors) % CFS_ARRAY_SIZE(shapes)];
}

/*
 * A single failure has a variant for each error, and a bad range one for each place. The seed
 * chooses the errors of the longer faults. Returns false if there is no such case.
 */
static bool decode(struct search *s, uint64_t number, struct life *l)
{
	const size_t n_errors = CFS_ARRAY_SIZE(errors);
	const struct fault_shape *shape = shape_of(number);
	const enum drive_kind kind = number / n_errors / CFS_ARRAY_SIZE(shapes) % DRIVE_KINDS;
	const uint64_t variant = number % n_errors, op = number / CASES_PER_OP;
	const uint64_t variants = shape == shapes ? n_errors : shape->blocks ? PLACES : 1;
	const size_t choices = n_errors - (shape->span == SPAN_EVER || shape->applied);
	const uint64_t error = shape == shapes ? variant : cfs_hash_u64(number + s->seed) % choices;

	if (variant >= variants || op >= s->ops[kind] || (shape->zone && kind != DRIVE_ZONED))
		return false;
	*l = (struct life){ .kind = kind, .seed = s->seed, .reached = &s->reached };
	l->fault = (struct fault){ .shape = shape,
				   .first_op = (uint32_t)op,
				   .place = variant % PLACES,
				   .err = shape->zone ? -ENXIO : -errors[error],
				   .luck = cfs_hash_u64(number) + s->seed };
	return true;
}

static void count_operations(struct search *s)
{
	for (enum drive_kind kind = 0; kind < DRIVE_KINDS; kind++) {
		struct life l = { .kind = kind, .seed = s->seed, .reached = &s->reached };

		l.fault = (struct fault){ .shape = shapes, .first_op = UINT32_MAX };
		s->ops[kind] = life_run(&l);
		s->end = cfs_max(s->end, s->ops[kind] * CASES_PER_OP);
		printf("# %s: %" PRIu32 " operations\n", kind_names[kind], s->ops[kind]);
	}
}

/* A sample takes fewer of the single failures, whose variants differ only in the error. */
static bool is_sampled(const struct search *s)
{
	const bool single = shape_of(s->next) == shapes;
	const uint64_t every = s->every > 1 && single ? 8 * s->every : s->every;

	return cfs_hash_u64(cfs_hash_u64(s->seed) + s->next) % every == 0;
}

/* Returns false at a violation, which case s->next has caused. */
static bool run_cases(struct search *s)
{
	const pid_t child = fork();
	struct life l;
	int status;

	CFS_ASSERT(child >= 0);
	if (child)
		return waitpid(child, &status, 0) == child && !status;
	for (; s->next < s->end; s->next++) {
		if (!is_sampled(s) || !decode(s, s->next, &l))
			continue;
		s->runs++;
		life_run(&l);
	}
	_exit(0);
}

static int run_search(struct search *s)
{
	const unsigned required = s->every <= DENSE_SAMPLE ? RARE_SEEDED : 0;
	unsigned failures = 0;
	struct life l;

	for (; !run_cases(s); s->next++) {
		CFS_ASSERT(decode(s, s->next, &l));
		printf("#   search %" PRIu64 " case %" PRIu64 ": %s, %s at operation %" PRIu32
		       " (%s)\n",
		       s->seed, s->next, kind_names[l.kind], l.fault.shape->name, l.fault.first_op,
		       strerror(-l.fault.err));
		failures++;
	}
	printf("%sok 1 - %u violations in %" PRIu64 " lives\n", failures ? "not " : "", failures,
	       s->runs);
	for (unsigned i = 0; i < required; i++) {
		const uint64_t count = s->reached.states[i];

		printf("%sok %u - %s: %" PRIu64 " times\n", count ? "" : "not ", i + 2,
		       rare_names[i], count);
		failures += !count;
	}
	printf("1..%u\n", required + 1);
	reached_report(&s->reached);
	return failures != 0;
}

static int usage(void)
{
	fprintf(stderr, "usage: search SEED EVERY | search SEED case CASE\n");
	return 2;
}

int main(int argc, char **argv)
{
	struct search *s =
		mmap(NULL, sizeof(*s), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	const bool replay = argc == 4 && !strcmp(argv[2], "case");
	struct life l;

	CFS_ASSERT(s != MAP_FAILED);
	if (argc != 3 && !replay)
		return usage();
	setlinebuf(stdout);
	/* Otherwise most of the time goes to page faults in the stores' buffers. */
	mallopt(M_MMAP_THRESHOLD, 16 << 20);
	mallopt(M_TRIM_THRESHOLD, 1 << 30);
	cfs_log_init("search", replay ? NULL : "/dev/null", CFS_LOG_INFO);
	s->seed = strtoull(argv[1], NULL, 10);
	s->every = strtoull(argv[2], NULL, 10);
	cfs_test_asserts = true;
	cfs_limits_shrink(s->seed);
	cfs_limits_print();
	count_operations(s);
	if (!replay)
		return s->every ? run_search(s) : usage();
	if (!decode(s, strtoull(argv[3], NULL, 10), &l))
		return usage();
	l.fault.trace = true;
	life_run(&l);
	return 0;
}
