// SPDX-License-Identifier: MIT
/*
 * threads.c - POSIX threads and sleeps on top of task.h. Each lock and unlock may preempt its task.
 * Locks keep their state in the C library's objects, whose "try" functions never block.
 */
#include <pthread.h>
#include <semaphore.h>
#include <unistd.h>

#include "selftests/sim/clients/mount.h"

typedef void destructor_fn(void *value);

static destructor_fn *destructors[TASK_KEYS];
static pthread_key_t n_keys;

static uint64_t in_ns(const struct timespec *time)
{
	return (uint64_t)time->tv_sec * SECOND + (uint64_t)time->tv_nsec;
}

WRAP(int, pthread_create, pthread_t *ret_thread, const pthread_attr_t *attr, void *(*fn)(void *),
     void *arg)
{
	(void)attr;
	if (!current) /* a server then does the work itself */
		return EAGAIN;
	*ret_thread = task_start(current->mount, fn, arg)->id;
	return 0;
}

static bool join(const struct task *task, void **ret_value, uint64_t deadline_ns)
{
	while (!task->ended && task_clock() < deadline_ns)
		task_wait(task, deadline_ns);
	if (task->ended && ret_value)
		*ret_value = task->result;
	return task->ended;
}

WRAP(int, pthread_join, pthread_t thread, void **ret_value)
{
	join(task_find(thread), ret_value, NEVER);
	return 0;
}

WRAP(int, pthread_tryjoin_np, pthread_t thread, void **ret_value)
{
	return join(task_find(thread), ret_value, 0) ? 0 : EBUSY;
}

WRAP(int, pthread_timedjoin_np, pthread_t thread, void **ret_value, const struct timespec *until)
{
	const uint64_t left_ns = in_ns(until) - cfs_clock_real_ns(current->mount->clock);

	return join(task_find(thread), ret_value, task_clock() + left_ns) ? 0 : ETIMEDOUT;
}

WRAP(int, pthread_detach, pthread_t thread)
{
	return current ? 0 : __real_pthread_detach(thread);
}

/* ---- locks ---- */

static int unlocked(const void *lock, int result)
{
	if (current) {
		task_wake(lock);
		task_preempt();
	}
	return result;
}

WRAP(int, pthread_mutex_lock, pthread_mutex_t *mutex)
{
	if (!current)
		return __real_pthread_mutex_lock(mutex);
	task_preempt();
	while (pthread_mutex_trylock(mutex))
		task_wait(mutex, NEVER);
	return 0;
}

WRAP(int, pthread_mutex_unlock, pthread_mutex_t *mutex)
{
	return unlocked(mutex, __real_pthread_mutex_unlock(mutex));
}

WRAP(int, pthread_rwlock_rdlock, pthread_rwlock_t *lock)
{
	while (pthread_rwlock_tryrdlock(lock))
		task_wait(lock, NEVER);
	return 0;
}

WRAP(int, pthread_rwlock_wrlock, pthread_rwlock_t *lock)
{
	while (pthread_rwlock_trywrlock(lock))
		task_wait(lock, NEVER);
	return 0;
}

WRAP(int, pthread_rwlock_unlock, pthread_rwlock_t *lock)
{
	return unlocked(lock, __real_pthread_rwlock_unlock(lock));
}

/* ---- conditions ---- */

static int await_signal(const pthread_cond_t *cond, pthread_mutex_t *mutex, uint64_t deadline_ns)
{
	bool woken;

	__real_pthread_mutex_unlock(mutex);
	task_wake(mutex);
	woken = task_wait(cond, deadline_ns);
	__wrap_pthread_mutex_lock(mutex);
	return woken ? 0 : ETIMEDOUT;
}

WRAP(int, pthread_cond_wait, const pthread_cond_t *cond, pthread_mutex_t *mutex)
{
	return await_signal(cond, mutex, NEVER);
}

WRAP(int, pthread_cond_timedwait, const pthread_cond_t *cond, pthread_mutex_t *mutex,
     const struct timespec *until)
{
	return await_signal(cond, mutex, in_ns(until));
}

WRAP(int, pthread_cond_signal, const pthread_cond_t *cond)
{
	task_wake_one(cond);
	return 0;
}

WRAP(int, pthread_cond_broadcast, const pthread_cond_t *cond)
{
	task_wake(cond);
	return 0;
}

/* ---- semaphores ---- */

WRAP(int, sem_wait, sem_t *semaphore)
{
	while (sem_trywait(semaphore))
		task_wait(semaphore, NEVER);
	return 0;
}

WRAP(int, sem_post, sem_t *semaphore)
{
	return unlocked(semaphore, __real_sem_post(semaphore));
}

/* ---- keys ---- */

WRAP(int, pthread_key_create, pthread_key_t *ret_key, destructor_fn *destructor)
{
	if (!current)
		return __real_pthread_key_create(ret_key, destructor);
	CFS_ASSERT(n_keys < TASK_KEYS);
	destructors[n_keys] = destructor;
	*ret_key = n_keys++;
	return 0;
}

WRAP(int, pthread_key_delete, pthread_key_t key)
{
	if (!current)
		return __real_pthread_key_delete(key);
	destructors[key] = NULL;
	return 0;
}

WRAP(void *, pthread_getspecific, pthread_key_t key)
{
	return current ? current->specific[key] : __real_pthread_getspecific(key);
}

WRAP(int, pthread_setspecific, pthread_key_t key, void *value)
{
	if (!current)
		return __real_pthread_setspecific(key, value);
	current->specific[key] = value;
	return 0;
}

void threads_destroy_specific(void)
{
	for (pthread_key_t key = 0; key < n_keys; key++) {
		void *value = current->specific[key];

		current->specific[key] = NULL;
		if (value && destructors[key])
			destructors[key](value);
	}
}

/* ---- sleeps ---- */

WRAP(int, nanosleep, const struct timespec *time, struct timespec *ret_left)
{
	(void)ret_left;
	task_sleep(in_ns(time));
	return 0;
}

WRAP(int, usleep, useconds_t us)
{
	task_sleep(us * US);
	return 0;
}

WRAP(int, sched_yield, void)
{
	task_sleep(0);
	return 0;
}
