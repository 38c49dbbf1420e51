// SPDX-License-Identifier: MIT
/* session_crowd.c - applies crowd.h to a session and its requests; see session_i.h. */
#include "client/core/crowd.h"
#include "client/core/session/session_i.h"

#include <poll.h>
#include <sys/random.h>

#define SLICE_MS 100u
#define CROWDED_MS 100u /* a shorter spread is not worth holding requests back */

static uint32_t draw(void)
{
	uint32_t value;

	return getrandom(&value, sizeof(value), GRND_NONBLOCK) < 0 ? (uint32_t)cfs_boot_ns() :
								     value;
}

uint32_t cfs_session_spread_ms(const struct cfs_session *s)
{
	return cfs_crowd_spread_ms(__atomic_load_n(&s->crowd, __ATOMIC_RELAXED),
				   __atomic_load_n(&s->m->lease_ms, __ATOMIC_RELAXED));
}

void cfs_session_yield(struct cfs_session *s)
{
	uint32_t left_ms = cfs_crowd_pause_ms(cfs_session_spread_ms(s), s->n_pauses++, draw());

	__atomic_store_n(&s->searching, true, __ATOMIC_RELAXED);
	while (left_ms && !__atomic_load_n(&s->stop, __ATOMIC_ACQUIRE)) {
		const uint32_t ms = cfs_min(left_ms, SLICE_MS);

		poll(NULL, 0, (int)ms);
		left_ms -= ms;
	}
}

bool cfs_session_is_searching(const struct cfs_mds *m)
{
	const struct cfs_session *s = __atomic_load_n(&m->sess, __ATOMIC_ACQUIRE);

	return s && __atomic_load_n(&s->searching, __ATOMIC_RELAXED) &&
	       cfs_session_spread_ms(s) >= CROWDED_MS && cfs_mds_state(m) == CFS_SESS_LIVE &&
	       !cfs_client_stopping(m->c);
}

uint32_t cfs_session_extra_pause_ms(const struct cfs_mds *m)
{
	const struct cfs_session *s = __atomic_load_n(&m->sess, __ATOMIC_ACQUIRE);
	const uint64_t since_ns = s ? __atomic_load_n(&s->reclaimed_ns, __ATOMIC_RELAXED) : 0;

	if (!since_ns ||
	    cfs_boot_ns() - since_ns > ms_ns(__atomic_load_n(&m->lease_ms, __ATOMIC_RELAXED)))
		return 0;
	return cfs_crowd_retry_ms(cfs_session_spread_ms(s), draw());
}
