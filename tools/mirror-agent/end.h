/* SPDX-License-Identifier: MIT */
/*
 * end.h - one end of a mirror for the life of one connection and one session.
 *
 * Functions that return int fail by stopping the tunnel with a message, and return -ECANCELED.
 */
#ifndef CFS_MIRROR_END_H
#define CFS_MIRROR_END_H

#include "tools/mirror-agent/roles.h"
#include "tools/mirror-agent/site.h"
#include "tools/mirror-agent/tunnel.h"

/* A visit that has exchanged no message for so long is a straggler (lane.h). */
#define CFS_STRAGGLER_MS 5000u

/* The error of a visit whose member a user has removed meanwhile. */
#define CFS_END_VANISHED "it has just been removed"

/* From the replica: about once a second while it applies pages, and after the commit or suspension. */
struct cfs_round_progress {
	uint64_t bytes, committed;
};

/*
 * Side 0's back-off after a failed step. It reconnects at once and waits while connected, so that
 * it sees new requests at either end.
 */
struct cfs_backoff {
	uint64_t requests; /* cfs_roles_requests() at the failure */
	uint64_t delay_ms, until_ms;
};

struct cfs_end {
	struct cfs_site site; /* a lane changes it under `lock`; its id is 0 between visits */
	struct cfs_tunnel tunnel;
	bool is_lane;
	int exit_fd; /* readable once the agent is to exit */

	/* As of the last exchange, and constant during a step. */
	struct cfs_end_state own, peer;
	struct cfs_mirror_config config; /* of side 0 */
	uint64_t config_hash; /* of that */
	struct cfs_site_record record; /* the latest one read */
	struct cfs_backoff backoff;
	bool stepping; /* either end is taking a step */
	bool is_at_level_6; /* this cluster */
	bool has_lifted; /* see settings.h */

	uint64_t round_ms; /* when the last complete round began, modulo 2^64 */
	unsigned catch_ups; /* rounds since a promotion was ordered */
	bool caught_up;
	bool wants_round; /* before its interval has passed */
	bool suspended; /* the last round has used up its turn, and is to be resumed */

	/* Shared with the monitor thread. */
	struct claudefs_cancel *cancel; /* requested once the tunnel has stopped */
	pthread_mutex_t lock; /* for reports and in_round */
	bool in_round;
	uint64_t reported_ms;
	uint64_t link_bytes; /* reported so far */
	_Atomic uint64_t round_bytes;
	atomic_bool progressed; /* the round advances, so an earlier error is obsolete */
	/* Of the last attempts to store offers and to age previous points. Reported as warnings. */
	atomic_int offers_rc, previous_rc;
};

static inline const struct cfs_end_state *cfs_end_side(const struct cfs_end *end, uint64_t side)
{
	return end->own.mirror.side == side ? &end->own : &end->peer;
}

/* Whether a request has failed with @rc because the member is gone. It may wait for a second. */
bool cfs_end_has_vanished(const struct cfs_end *end, const struct cfs_site *member, int rc);
/* Fails if @rc, the result of the attempt to do @what, is an error. */
int cfs_end_check(struct cfs_end *end, int rc, const char *what);
/*
 * Whether to repeat a query of @site, because @rc says that its leader is still checking the state.
 * It pauses first. Each repetition advances that check. *@repeats starts at 0.
 */
bool cfs_end_awaits_check(struct cfs_end *end, const struct cfs_site *site, int rc,
			  unsigned *repeats);
/* Also fails if the claim is lost. */
int cfs_end_read(struct cfs_end *end, struct cfs_site_record *ret_record);
/* Repeats the request after EAGAIN, for a minute at most. @ret_result may be NULL. */
int cfs_end_control(struct cfs_end *end, enum cfs_mirror_verb verb, struct cfs_site_request request,
		    struct cfs_mirror_result *ret_result);
/* For a verb whose failure stops no round. Returns the error, unless the volume @root is gone. */
int cfs_end_attempt(const struct cfs_end *end, uint64_t root, enum cfs_mirror_verb verb,
		    struct cfs_site_request request);
/* Fails with the message for a verb's error. @ino is the inode concerned, or 0. */
int cfs_end_refused(struct cfs_end *end, enum cfs_mirror_verb verb, int rc, uint64_t ino);
/* The same for the freeze of @site, which may be a member of the end's tree. */
int cfs_end_refuse_freeze(struct cfs_end *end, const struct cfs_site *site, int rc);

/* Records the counters, and @error unless that is NULL. Also works once the tunnel has stopped. */
int cfs_end_report(struct cfs_end *end, const char *error, uint64_t syncs_done);

/* During a round, a new order or configuration stops the tunnel, so that it applies at once. */
void cfs_end_set_in_round(struct cfs_end *end, bool in_round);
/* Starts a thread that sends keepalives and reports until the tunnel stops. */
int cfs_end_start_monitor(struct cfs_end *end, pthread_t *ret_thread);
void cfs_end_join_monitor(struct cfs_end *end, pthread_t thread);

#endif
