// SPDX-License-Identifier: MIT
/*
 * suspend.c - see suspend.h. The kernel wakes who waits for a timer of the real-time clock that is to be cancelled when that clock jumps,
 * as it does at the end of a suspend.
 */
#include "client/fuse/entries/suspend.h"

#include "base/log.h"
#include "client/core/client.h"
#include "client/fs/breaks.h"
#include "client/fs/op.h"
#include "client/fuse/entries/replies.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

#define NEVER_S		(1ll << 40)

struct cfs_suspend {
	struct cfs_client *c;
	pthread_t thread;
	int timer_fd, stop_fd;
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

static void *suspend_main(void *arg)
{
	struct cfs_suspend *s = arg;
	struct pollfd p[2] = { { .fd = s->timer_fd, .events = POLLIN }, { .fd = s->stop_fd, .events = POLLIN } };
	uint64_t v;

	while (!p[1].revents) {
		check_replies(s);
		if (poll(p, 2, CFS_REPLIES_CHECK_MS) > 0 && p[0].revents && read(s->timer_fd, &v, sizeof(v)) < 0)
			cfs_debug("the real-time clock has jumped");
	}
	cfs_thread_drop(s->c);
	return NULL;
}

int cfs_suspend_create(struct cfs_client *c, struct cfs_suspend **ret_s)
{
	const struct itimerspec never = { .it_value.tv_sec = NEVER_S };
	struct cfs_suspend *s = calloc(1, sizeof(*s));
	int rc = 0;

	if (!s)
		return -ENOMEM;
	s->c = c;
	s->stop_fd = eventfd(0, EFD_CLOEXEC);
	s->timer_fd = timerfd_create(CLOCK_REALTIME, TFD_CLOEXEC | TFD_NONBLOCK);
	if (s->stop_fd < 0 || s->timer_fd < 0 ||
	    timerfd_settime(s->timer_fd, TFD_TIMER_ABSTIME | TFD_TIMER_CANCEL_ON_SET, &never, NULL))
		rc = -errno;
	if (!rc)
		rc = -pthread_create(&s->thread, NULL, suspend_main, s);
	if (!rc) {
		*ret_s = s;
		return 0;
	}
	if (s->stop_fd >= 0)
		close(s->stop_fd);
	if (s->timer_fd >= 0)
		close(s->timer_fd);
	free(s);
	return rc;
}

void cfs_suspend_destroy(struct cfs_suspend *s)
{
	uint64_t one = 1;

	if (!s)
		return;
	CFS_ASSERT(write(s->stop_fd, &one, sizeof(one)) == sizeof(one));
	pthread_join(s->thread, NULL);
	close(s->stop_fd);
	close(s->timer_fd);
	free(s);
}
