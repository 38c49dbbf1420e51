// SPDX-License-Identifier: MIT
/* lane: long */
/* test_jobs.c - threads that only a burst needed release their state, although jobs keep coming. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <semaphore.h>
#include <unistd.h>

#include "client/core/client.h"
#include "client/core/jobs.h"

#define BURST 8u
#define TRICKLE_US 200000u
#define TRICKLE_MAX 300u

static struct cfs_client client;
static sem_t finished;

static void job(struct cfs_client *c, void *barrier)
{
	cfs_thread_self(c);
	if (barrier)
		pthread_barrier_wait(barrier);
	sem_post(&finished);
}

static unsigned count_states(void)
{
	struct cfs_list *pos;
	unsigned n = 0;

	pthread_mutex_lock(&client.threads.lock);
	cfs_list_for_each(pos, &client.threads.all)
		n++;
	pthread_mutex_unlock(&client.threads.lock);
	return n;
}

static void run(struct cfs_jobs *jobs, unsigned n, pthread_barrier_t *barrier)
{
	for (unsigned i = 0; i < n; i++)
		assert_int_equal(cfs_jobs_submit(jobs, job, barrier), 0);
	for (unsigned i = 0; i < n; i++)
		sem_wait(&finished);
}

static void test_idle_threads_release_their_state(void **state)
{
	pthread_barrier_t barrier;
	struct cfs_jobs *jobs;

	(void)state;
	sem_init(&finished, 0, 0);
	pthread_barrier_init(&barrier, NULL, BURST);
	assert_int_equal(cfs_threads_init(&client), 0);
	assert_int_equal(cfs_jobs_create(&client, &jobs), 0);
	run(jobs, BURST, &barrier);
	for (unsigned i = 0; count_states() > BURST / 2; i++) {
		assert_true(i < TRICKLE_MAX);
		run(jobs, 1, NULL);
		usleep(TRICKLE_US);
	}
	run(jobs, BURST, &barrier);
	cfs_jobs_destroy(jobs);
	assert_int_equal(count_states(), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(
		test_idle_threads_release_their_state) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
