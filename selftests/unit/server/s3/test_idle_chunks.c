// SPDX-License-Identifier: MIT
/* lane: ci */
/* The cache of evicted data empties without further reads. The reactor and the bucket are fakes. */
#include "server/s3/read/chunks.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

static struct {
	uint64_t now_ns, deadline_ns;
	struct cfs_timer *timer; /* NULL unless it is armed */
	struct cfs_bucket_req *get;
} fake;

static uint64_t boot_ns(struct cfs_clock *clock)
{
	(void)clock;
	return fake.now_ns;
}

static void timer_set(struct cfs_clock *clock, struct cfs_timer *timer, uint64_t deadline_ns)
{
	(void)clock;
	fake.timer = timer;
	fake.deadline_ns = deadline_ns;
}

static void timer_cancel(struct cfs_clock *clock, struct cfs_timer *timer)
{
	(void)clock;
	if (fake.timer == timer)
		fake.timer = NULL;
}

struct cfs_clock *cfs_reactor_clock(const struct cfs_reactor *r)
{
	static const struct cfs_clock_ops ops = { .boot_ns = boot_ns,
						  .timer_set = timer_set,
						  .timer_cancel = timer_cancel };
	static struct cfs_clock clock = { &ops };

	(void)r;
	return &clock;
}

void cfs_reactor_run(struct cfs_reactor *r, void (*fn)(void *arg), void *arg)
{
	(void)r;
	fn(arg);
}

void *cfs_job_new(struct cfs_reactor *r, size_t size, void (*release)(struct cfs_job *job))
{
	(void)r;
	(void)release;
	return calloc(1, size);
}

void cfs_job_free(struct cfs_job *job)
{
	free(job);
}

static void submit(struct cfs_bucket *bucket, struct cfs_bucket_req *req)
{
	(void)bucket;
	fake.get = req;
}

static struct cfs_chunks *cache_with_one_chunk(void)
{
	static const struct cfs_bucket_ops ops = { .submit = submit };
	static struct cfs_bucket bucket = { &ops };
	const struct cfs_tier_object object = { .len = 16384, .blob = 1 };
	struct cfs_chunks *chunks = cfs_chunks_new(NULL, &bucket, 64 * CFS_MIB);

	cfs_chunks_prefetch(chunks, &object, 1);
	fake.get->get.got = fake.get->get.len;
	fake.get->done(fake.get);
	return chunks;
}

static void pass_seconds(uint64_t seconds)
{
	const uint64_t end_ns = fake.now_ns + seconds * CFS_NSEC_PER_SEC;

	while (fake.timer && fake.deadline_ns <= end_ns) {
		struct cfs_timer *timer = fake.timer;

		fake.timer = NULL;
		fake.now_ns = fake.deadline_ns;
		timer->fn(timer);
	}
	fake.now_ns = end_ns;
}

static void the_timer_runs_until_the_cache_is_empty(void **unused)
{
	struct cfs_chunks *chunks = cache_with_one_chunk();

	(void)unused;
	pass_seconds(230);
	assert_non_null(fake.timer);
	pass_seconds(20);
	assert_null(fake.timer);
	cfs_chunks_free(chunks);
}

static void the_timer_ends_with_the_cache(void **unused)
{
	struct cfs_chunks *chunks = cache_with_one_chunk();

	(void)unused;
	assert_non_null(fake.timer);
	cfs_chunks_free(chunks);
	assert_null(fake.timer);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_timer_runs_until_the_cache_is_empty),
		cmocka_unit_test(the_timer_ends_with_the_cache),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
