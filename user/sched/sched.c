/* SPDX-License-Identifier: MIT */
/*
 * sched.c - see sched.h. Once the supervisor runs, only it loads and unloads the program, and it
 * never holds the lock while it does.
 */
#include "sched/sched.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "base/log.h"
#include "sched/cpu_limits_i.h"
#include "sched/program_i.h"

#define PIDFD_OF_THREAD O_EXCL /* PIDFD_THREAD, since Linux 6.9 */
#define RELOAD_ATTEMPTS 5u /* after 1, 2, 4, 8 and 16 s */
#define WHY_MAX 200

struct cfs_sched {
	pthread_mutex_t lock; /* for the next four members */
	struct cfs_sched_status status;
	struct cfs_sched_program *program;
	int meta_pidfds[CFS_SCHED_THREADS_MAX];
	unsigned n_meta;

	bool supervised;
	pthread_t supervisor;
	sem_t stop;
};

bool cfs_sched_mode_parse(const char *word, enum cfs_sched_mode *ret_mode)
{
	static const char *const words[] = { "auto", "ext", "off" };

	for (unsigned i = 0; i < 3; i++)
		if (!strcasecmp(word, words[i])) {
			*ret_mode = (enum cfs_sched_mode)i;
			return true;
		}
	return false;
}

bool cfs_sched_possible(char *why, size_t size)
{
	struct cfs_sched_program *program;

	if (cfs_sched_program_load(why, size, &program))
		return false;
	cfs_sched_program_destroy(program);
	return true;
}

void cfs_sched_status(struct cfs_sched *s, struct cfs_sched_status *ret_status)
{
	if (!s) {
		*ret_status = (struct cfs_sched_status){ .state = "off" };
		return;
	}
	pthread_mutex_lock(&s->lock);
	*ret_status = s->status;
	pthread_mutex_unlock(&s->lock);
}

/* @remedy may be NULL. */
static void set_off(struct cfs_sched *s, const char *why, const char *remedy)
{
	pthread_mutex_lock(&s->lock);
	snprintf(s->status.state, sizeof(s->status.state), "off: %s%s%s", why, remedy ? "; " : "",
		 remedy ?: "");
	s->status.warning[0] = '\0';
	pthread_mutex_unlock(&s->lock);
}

static int add_meta_thread(struct cfs_sched *s, pid_t tid)
{
	const int fd = (int)syscall(SYS_pidfd_open, tid ?: gettid(), PIDFD_OF_THREAD);
	int rc = 0;

	if (fd < 0)
		return -errno;
	pthread_mutex_lock(&s->lock);
	if (s->n_meta == CFS_SCHED_THREADS_MAX)
		rc = -ENOSPC;
	else if (s->program)
		rc = cfs_sched_program_mark(s->program, fd);
	if (rc)
		close(fd);
	else
		s->meta_pidfds[s->n_meta++] = fd;
	pthread_mutex_unlock(&s->lock);
	return rc;
}

int cfs_sched_add_meta_thread(struct cfs_sched *s, pid_t tid)
{
	return s->supervised ? add_meta_thread(s, tid) : 0;
}

static void unload(struct cfs_sched *s)
{
	struct cfs_sched_program *program = s->program;

	pthread_mutex_lock(&s->lock);
	s->program = NULL;
	pthread_mutex_unlock(&s->lock);
	cfs_sched_program_destroy(program);
}

static int load(struct cfs_sched *s, char *why, size_t size)
{
	struct cfs_sched_program *program;
	int rc = cfs_sched_program_load(why, size, &program);

	if (rc)
		return rc;
	pthread_mutex_lock(&s->lock);
	s->program = program;
	for (unsigned i = 0; i < s->n_meta && !rc; i++) {
		rc = cfs_sched_program_mark(program, s->meta_pidfds[i]);
		if (rc == -ENOENT) /* the thread has exited */
			rc = 0;
	}
	pthread_mutex_unlock(&s->lock);
	if (rc)
		snprintf(why, size, "cannot mark the metadata threads: %s", strerror(-rc));
	else
		rc = cfs_sched_program_attach(program, why, size);
	if (rc) {
		unload(s);
		return rc;
	}
	pthread_mutex_lock(&s->lock);
	snprintf(s->status.state, sizeof(s->status.state), "ext");
	pthread_mutex_unlock(&s->lock);
	return 0;
}

/* Returns false if the supervisor is to stop. */
static bool pause_for(struct cfs_sched *s, unsigned seconds)
{
	struct timespec deadline;

	clock_gettime(CLOCK_MONOTONIC, &deadline);
	deadline.tv_sec += seconds;
	while (sem_clockwait(&s->stop, CLOCK_MONOTONIC, &deadline))
		if (errno != EINTR)
			return true;
	return false;
}

/* Switching SMT is a series of hotplugs, each of which would end the scheduler again. */
static bool await_stable_cpus(struct cfs_sched *s, unsigned seconds)
{
	uint64_t count;

	do {
		count = cfs_sched_hotplug_count();
		if (!pause_for(s, seconds))
			return false;
	} while (count != cfs_sched_hotplug_count());
	return true;
}

static void report_off(struct cfs_sched *s, const char *why, bool final)
{
	set_off(s, why, final ? "restart the server to load it again" : "reloading");
	cfs_warn("scheduler %s", s->status.state);
}

static bool reload(struct cfs_sched *s)
{
	char why[WHY_MAX];

	for (unsigned i = 0; i < RELOAD_ATTEMPTS && await_stable_cpus(s, 1u << i); i++) {
		if (!load(s, why, sizeof(why))) {
			cfs_info("scheduler ext: reloaded");
			return true;
		}
		report_off(s, why, i + 1 == RELOAD_ATTEMPTS);
	}
	return false;
}

static void look_for_limits(struct cfs_sched *s, struct cfs_cpu_limits *search)
{
	const enum cfs_cpu_limits_result result = cfs_cpu_limits_step(search);
	char warning[CFS_SCHED_TEXT_MAX] = "";

	if (result == CFS_CPU_LIMITS_SEARCHING)
		return;
	if (result == CFS_CPU_LIMITS_FOUND) {
		snprintf(
			warning, sizeof(warning),
			"CPU limits are not enforced, such as %s/%s; set sched = off if they matter",
			search->path, search->file);
		if (!s->status.warning[0])
			cfs_warn("scheduler ext: %s", warning);
	}
	pthread_mutex_lock(&s->lock);
	memcpy(s->status.warning, warning, sizeof(warning));
	pthread_mutex_unlock(&s->lock);
}

/* A scheduler that failed would fail again, and one that the administrator ended is not wanted. */
static void *supervise(void *arg)
{
	struct cfs_cpu_limits search = { .depth = 0 };
	struct cfs_sched *s = arg;
	char why[WHY_MAX];

	pthread_setname_np(pthread_self(), "cfs-sched");
	do {
		const enum cfs_sched_program_state state =
			cfs_sched_program_state(s->program, why, sizeof(why));

		if (state != CFS_SCHED_RUNNING) {
			unload(s);
			report_off(s, why, state == CFS_SCHED_ENDED);
			if (state == CFS_SCHED_ENDED || !reload(s))
				break;
		}
		look_for_limits(s, &search);
	} while (pause_for(s, 1));
	cfs_cpu_limits_reset(&search);
	return NULL;
}

/* Signals go to the other threads. */
static int start_supervisor(struct cfs_sched *s)
{
	sigset_t all, old;
	int rc;

	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &old);
	rc = -pthread_create(&s->supervisor, NULL, supervise, s);
	pthread_sigmask(SIG_SETMASK, &old, NULL);
	s->supervised = !rc;
	return rc;
}

static int start_ext(struct cfs_sched *s, char *why, size_t size)
{
	int rc = load(s, why, size);

	if (rc)
		return rc;
	rc = add_meta_thread(s, 0) ?: start_supervisor(s);
	if (rc)
		snprintf(why, size, "cannot set up its threads: %s", strerror(-rc));
	return rc;
}

int cfs_sched_start(enum cfs_sched_mode mode, char *why, size_t why_size, struct cfs_sched **ret_s)
{
	struct cfs_sched *s = calloc(1, sizeof(*s));
	char obstacle[WHY_MAX];
	int rc = 0;

	if (!s) {
		snprintf(why, why_size, "out of memory");
		return -ENOMEM;
	}
	pthread_mutex_init(&s->lock, NULL);
	sem_init(&s->stop, 0, 0);
	if (mode == CFS_SCHED_EXT)
		rc = start_ext(s, why, why_size);
	else if (mode == CFS_SCHED_OFF)
		set_off(s, "it was switched off", NULL);
	else if (cfs_sched_check_machine(obstacle, sizeof(obstacle)))
		set_off(s, obstacle, NULL);
	else
		set_off(s, "it would schedule the whole machine",
			"on a dedicated server, set sched = ext");
	if (rc)
		cfs_sched_stop(s);
	else
		*ret_s = s;
	return rc;
}

void cfs_sched_stop(struct cfs_sched *s)
{
	if (!s)
		return;
	if (s->supervised) {
		sem_post(&s->stop);
		pthread_join(s->supervisor, NULL);
	}
	unload(s);
	while (s->n_meta)
		close(s->meta_pidfds[--s->n_meta]);
	sem_destroy(&s->stop);
	pthread_mutex_destroy(&s->lock);
	free(s);
}
