// SPDX-License-Identifier: MIT
/* suspend.c - see suspend.h. A timer of the boot-time clock also expires at the end of a suspend. */
#include "client/fuse/entries/suspend.h"

#include "client/core/client.h"
#include "client/fs/breaks.h"
#include "client/fs/op.h"
#include "client/fuse/entries/replies.h"

#include <errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/timerfd.h>
#include <unistd.h>

struct cfs_suspend {
	struct cfs_client *c;
	pthread_t thread;
	int timer_fd;
	bool stop;		/* atomic */
	uint64_t forgotten_ns;	/* the result of cfs_replies_check() that was last acted on */
};

/* A timeout that started late can outlast the leases of a session that is not renewed. */
static void check_replies(struct cfs_suspend *s)
{
	const uint64_t late_ns = cfs_replies_check(s->c);
	struct cfs_mds *m = late_ns ? s->c->mds : NULL;

	while (m && cfs_op_ttl(s->c, (uint64_t)m->shard << CFS_INO_SHARD_SHIFT).until_ns)
		m = cfs_mds_next(m);
	if (m && late_ns != s->forgotten_ns) {
		cfs_session_kick_all(s->c);
		cfs_breaks_forget_kernel(s->c);
	}
	s->forgotten_ns = m ? late_ns : 0;
}

static void set_timer(const struct cfs_suspend *s, long first_ns)
{
	const struct itimerspec times = { .it_value.tv_nsec = first_ns,
					  .it_interval.tv_nsec = CFS_REPLIES_CHECK_MS * CFS_NSEC_PER_MSEC };

	CFS_ASSERT(!timerfd_settime(s->timer_fd, 0, &times, NULL));
}

static void *suspend_main(void *arg)
{
	struct cfs_suspend *s = arg;
	uint64_t ticks;

	do {
		check_replies(s);
		CFS_ASSERT(read(s->timer_fd, &ticks, sizeof(ticks)) > 0 || errno == EINTR);
	} while (!__atomic_load_n(&s->stop, __ATOMIC_ACQUIRE));
	cfs_thread_drop(s->c);
	return NULL;
}

int cfs_suspend_create(struct cfs_client *c, struct cfs_suspend **ret_s)
{
	struct cfs_suspend *s = calloc(1, sizeof(*s));
	int rc;

	if (!s)
		return -ENOMEM;
	s->c = c;
	s->timer_fd = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC);
	rc = s->timer_fd < 0 ? -errno : -pthread_create(&s->thread, NULL, suspend_main, s);
	if (!rc) {
		set_timer(s, CFS_REPLIES_CHECK_MS * CFS_NSEC_PER_MSEC);
		*ret_s = s;
		return 0;
	}
	if (s->timer_fd >= 0)
		close(s->timer_fd);
	free(s);
	return rc;
}

void cfs_suspend_destroy(struct cfs_suspend *s)
{
	if (!s)
		return;
	__atomic_store_n(&s->stop, true, __ATOMIC_RELEASE);
	set_timer(s, 1);
	pthread_join(s->thread, NULL);
	close(s->timer_fd);
	free(s);
}
