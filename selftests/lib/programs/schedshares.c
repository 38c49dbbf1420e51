// SPDX-License-Identifier: MIT
/*
 * schedshares.c - how the server's scheduler (user/sched/sched.h) divides two CPUs among threads
 * that compute without end. Only ratios of their CPU times are asserted.
 * Speaks TAP. It takes over the machine's scheduling, so it runs in the test VM, with --icount.
 */
#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#include "sched/sched.h"

#define CPU0 1u
#define CPU1 2u
#define BOTH (CPU0 | CPU1)
#define WARM_UP_MS 300u
#define SPINNERS_MAX 6u

struct spinner {
	unsigned cpus; /* it starts on CPU 0 if it may, and gets the others later */
	int nice, policy;
	bool meta;
};

struct thread {
	struct spinner is;
	pthread_t id;
	atomic_int tid;
};

static struct cfs_sched *sched;
static struct thread threads[SPINNERS_MAX];
static unsigned n_threads, n_results, n_failed;
static double work[SPINNERS_MAX]; /* each thread's CPU time in the last measurement */
static atomic_bool stop;

static void need(bool condition, const char *what)
{
	if (condition)
		return;
	printf("Bail out! %s\n", what);
	exit(1);
}

static void set_cpus(pid_t tid, unsigned mask)
{
	cpu_set_t set;

	CPU_ZERO(&set);
	for (unsigned cpu = 0; cpu < 2; cpu++)
		if (mask >> cpu & 1)
			CPU_SET(cpu, &set);
	need(!sched_setaffinity(tid, sizeof(set), &set), "sched_setaffinity");
}

static void *spin(void *arg)
{
	struct thread *t = arg;

	t->tid = gettid();
	while (!stop)
		for (volatile unsigned i = 0; i < 1000; i++)
			;
	return NULL;
}

static void start(struct spinner is)
{
	const struct sched_param param = { .sched_priority = is.policy == SCHED_FIFO };
	struct thread *t = &threads[n_threads++];

	*t = (struct thread){ .is = is };
	need(!pthread_create(&t->id, NULL, spin, t), "pthread_create");
	while (!t->tid)
		usleep(1000);
	set_cpus(t->tid, is.cpus & CPU0 ?: CPU1);
	need(!setpriority(PRIO_PROCESS, (id_t)t->tid, is.nice), "setpriority");
	need(!sched_setscheduler(t->tid, is.policy, &param), "sched_setscheduler");
	need(!is.meta || !cfs_sched_add_meta_thread(sched, t->tid), "cfs_sched_add_meta_thread");
}

static double cpu_ms(const struct thread *t)
{
	struct timespec used;
	clockid_t clock;

	need(!pthread_getcpuclockid(t->id, &clock) && !clock_gettime(clock, &used), "CPU time");
	return (double)used.tv_sec * 1e3 + (double)used.tv_nsec / 1e6;
}

/* Measures the threads that were started, and ends them. */
static void measure(unsigned ms)
{
	for (unsigned i = 0; i < n_threads; i++)
		set_cpus(threads[i].tid, threads[i].is.cpus);
	usleep(WARM_UP_MS * 1000);
	for (unsigned i = 0; i < n_threads; i++)
		work[i] = -cpu_ms(&threads[i]);
	usleep(ms * 1000);
	for (unsigned i = 0; i < n_threads; i++)
		work[i] += cpu_ms(&threads[i]);
	stop = true;
	printf("# CPU time in ms:");
	for (unsigned i = 0; i < n_threads; i++) {
		pthread_join(threads[i].id, NULL);
		printf(" %.0f", work[i]);
	}
	putchar('\n');
	n_threads = 0;
	stop = false;
}

static void result(bool good, const char *what)
{
	printf("%sok %u - %s\n", good ? "" : "not ", ++n_results, what);
	n_failed += !good;
}

static bool ratio_within(double a, double b, double low, double high)
{
	return b > 0 && a >= low * b && a <= high * b;
}

static void weights(void)
{
	start((struct spinner){ .cpus = CPU0 });
	start((struct spinner){ .cpus = CPU0 });
	start((struct spinner){ .cpus = CPU0, .nice = 5 });
	start((struct spinner){ .cpus = CPU0, .policy = SCHED_IDLE });
	measure(1000);
	result(ratio_within(work[0], work[1], 0.9, 1.1), "equal weights get equal shares");
	result(ratio_within(work[0], work[2], 2.6, 3.5),
	       "nice 0 gets three times as much as nice 5");
	result(ratio_within(work[3], work[0], 0, 0.02), "SCHED_IDLE gets next to nothing");
}

static void balancing(void)
{
	for (unsigned i = 0; i < 3; i++)
		start((struct spinner){ .cpus = BOTH });
	measure(1000);
	result(ratio_within(work[0], work[1], 0.75, 1.33) &&
		       ratio_within(work[0], work[2], 0.75, 1.33) &&
		       ratio_within(work[1], work[2], 0.75, 1.33),
	       "three threads share two CPUs evenly");

	start((struct spinner){ .cpus = BOTH });
	start((struct spinner){ .cpus = BOTH });
	start((struct spinner){ .cpus = CPU1, .nice = 19 });
	start((struct spinner){ .cpus = CPU1, .nice = 19 });
	measure(500);
	result(ratio_within(work[2] + work[3], work[0] + work[1], 0, 0.2),
	       "threads spread by weight, not by number");
}

static void metadata(void)
{
	start((struct spinner){ .cpus = CPU0, .meta = true, .nice = 19 });
	start((struct spinner){ .cpus = CPU0, .nice = -20 });
	measure(500);
	result(ratio_within(work[0], work[1], 3.3, 4.8),
	       "a spinning metadata thread leaves a fifth of its CPU to a pinned thread");

	for (unsigned i = 0; i < 3; i++)
		start((struct spinner){ .cpus = CPU0, .meta = true });
	start((struct spinner){ .cpus = CPU0 });
	measure(500);
	result(ratio_within(work[0] + work[1] + work[2], work[3], 3.3, 4.8), "so do three of them");
	result(ratio_within(work[0], work[1], 0.8, 1.25) &&
		       ratio_within(work[0], work[2], 0.8, 1.25),
	       "which take turns");

	start((struct spinner){ .cpus = CPU0, .meta = true });
	start((struct spinner){ .cpus = BOTH });
	start((struct spinner){ .cpus = BOTH });
	measure(500);
	result(ratio_within(work[0], work[1] + work[2], 0.9, 1.1),
	       "threads that can move leave it the whole CPU");

	start((struct spinner){ .cpus = BOTH, .meta = true });
	start((struct spinner){ .cpus = BOTH, .meta = true });
	start((struct spinner){ .cpus = CPU1 });
	measure(500);
	result(ratio_within(work[0] + work[1], work[2], 7, 11),
	       "metadata threads spread over CPUs");
}

static void real_time(void)
{
	start((struct spinner){ .cpus = BOTH, .meta = true });
	start((struct spinner){ .cpus = BOTH });
	start((struct spinner){ .cpus = CPU1 });
	start((struct spinner){ .cpus = CPU0, .policy = SCHED_FIFO });
	measure(400);
	result(ratio_within(work[0], work[2], 5, 12) && ratio_within(work[1], work[2], 0.6, 2),
	       "threads leave a CPU that a real-time thread occupies");
}

/* By weight, the second thread would wait for 90 s after each slice, and the watchdog would fire. */
static void starvation(void)
{
	start((struct spinner){ .cpus = CPU0, .nice = -20 });
	start((struct spinner){ .cpus = CPU0, .policy = SCHED_IDLE });
	usleep(500 * 1000); /* uses up what it was owed at nice 0 */
	measure(2600);
	result(work[1] > 0 && ratio_within(work[1], work[0], 0, 0.01),
	       "SCHED_IDLE beside nice -20 still runs");
}

int main(void)
{
	struct cfs_sched_status status;
	char why[CFS_SCHED_TEXT_MAX];

	setvbuf(stdout, NULL, _IOLBF, 0);
	need(!cfs_sched_start(CFS_SCHED_EXT, why, sizeof(why), &sched), why);
	set_cpus(0, CPU1);
	weights();
	balancing();
	metadata();
	real_time();
	starvation();
	cfs_sched_status(sched, &status);
	printf("# %s\n", status.state);
	result(!strcmp(status.state, "ext"), "the scheduler is still running");
	cfs_sched_stop(sched);
	printf("1..%u\n", n_results);
	return n_failed != 0;
}
