// SPDX-License-Identifier: MIT
/*
 * trash.c - the lane that expires trash, by age and in a lasting shortage of space.
 *
 * A pass checks the oldest entry of each volume, finds the user who holds most, and then the oldest
 * entry of those who hold at least half as much. That is the one to expire early, unless another
 * shard offers an older one. So no user's churn takes trash from those who have much less.
 */
#include "server/leader/volume/jobs_i.h"
#include "server/meta/generation.h"
#include "server/meta/scrub.h"
#include "server/meta/volume/trash.h"

#define REST_NS (CFS_NSEC_PER_MSEC / 10) /* for each record of a pass: 1.5 s for 5,000 homes */
/* The shard with the oldest entry passes the next one's age by this part, to take fewer turns. */
#define OVERSHOOT_DIVISOR 8u
#define REPORTED_NS (3 * CFS_NSEC_PER_SEC) /* until the targets report what an expiry has freed */

/* ---- other shards ---- */

struct cfs_trash_offer cfs_shard_trash_offer(struct cfs_shard *s)
{
	const struct trash_choice *last = &s->trash.pass.last;

	if (!trash_has_chosen(s) || !last->frees_data ||
	    !cfs_meta_volumes(s->p.meta)->trash_entries || cfs_meta_holds_deletion(s->p.meta) ||
	    supply_tier_frees_flash(s))
		return (struct cfs_trash_offer){ 0 };
	return (struct cfs_trash_offer){ last->largest_uid, last->largest_bytes,
					 last->found ? batch_elapsed_ns(s) - last->elapsed_ns + 1 :
						       0 };
}

void cfs_shard_set_trash_offer(struct cfs_shard *s, uint32_t shard, struct cfs_trash_offer offer)
{
	s->trash.others[shard].offer = offer;
	s->trash.others[shard].heard_ns = cfs_clock_boot_ns(s->p.clock);
}

void cfs_shard_abandon_trash(struct cfs_shard *s)
{
	s->trash.pass.abandons = true;
}

/* What other shards have reported of a user. */
static uint64_t held_elsewhere(const struct shard_trash *t, uint64_t uid)
{
	uint64_t bytes = 0;

	for (unsigned i = 0; i < CFS_SHARDS_MAX && t->pass.next.frees_data; i++)
		bytes += t->others[i].offer.uid == uid ? t->others[i].offer.bytes : 0;
	return bytes;
}

static uint64_t oldest_elsewhere_ns(const struct cfs_shard *s)
{
	uint64_t age_ns = 0;

	for (unsigned i = 0; i < CFS_SHARDS_MAX; i++) {
		const uint64_t since_ns = s->now_ns - s->trash.others[i].heard_ns;

		age_ns = cfs_max(age_ns,
				 cfs_trash_offer_later(s->trash.others[i].offer, since_ns).age_ns);
	}
	return age_ns;
}

/* ---- the phases of a pass. Each handles one record, and returns false if there is none ---- */

static bool is_overdue(struct cfs_shard *s, uint64_t volume, uint64_t oldest_ns, uint64_t seconds,
		       uint64_t now_ns)
{
	return oldest_ns + seconds * CFS_NSEC_PER_SEC < now_ns &&
	       cfs_meta_confirms(s->p.meta, CFS_VERDICT_TRASH_AGE, volume, seconds);
}

static bool check_age(struct cfs_shard *s, struct shard_trash *t)
{
	const uint64_t now_ns = batch_elapsed_ns(s);
	uint64_t oldest_ns, seconds;

	if (!cfs_meta_next_trash(s->p.meta, &t->pass.cursor, &oldest_ns, &seconds))
		return false;
	if (t->pass.abandons && !cfs_meta_volumes(s->p.meta)->volumes)
		seconds = 0;
	if (is_overdue(s, t->pass.cursor, oldest_ns, seconds, now_ns))
		jobs_step(s, CFS_STEP_TRASH_AGE, t->pass.cursor,
			  now_ns - seconds * CFS_NSEC_PER_SEC);
	else
		t->pass.cursor++;
	return true;
}

static bool weigh_owner(struct cfs_shard *s, struct shard_trash *t)
{
	struct trash_choice *next = &t->pass.next;
	struct cfs_trash_usage usage;
	uint64_t uid, bytes, all_bytes, elapsed_ns;

	if (!cfs_meta_next_trash_owner(s->p.meta, &t->pass.cursor, &usage))
		return false;
	uid = t->pass.cursor++;
	bytes = next->frees_data ? usage.data_bytes : usage.state_bytes;
	all_bytes = bytes + held_elsewhere(t, uid);
	if (!bytes || (t->pass.phase == TRASH_OLDEST && all_bytes < t->pass.largest_bytes / 2) ||
	    !cfs_meta_oldest_trash(s->p.meta, uid, next->frees_data, &elapsed_ns))
		return true;
	if (t->pass.phase == TRASH_LARGEST) {
		t->pass.largest_bytes = cfs_max(t->pass.largest_bytes, all_bytes);
		if (bytes > next->largest_bytes) {
			next->largest_uid = uid;
			next->largest_bytes = bytes;
		}
	} else if (!next->found || elapsed_ns < next->elapsed_ns) {
		next->found = true;
		next->uid = uid;
		next->elapsed_ns = elapsed_ns;
	}
	return true;
}

/* Early expiry waits until the last entries have given their space back. */
static bool may_expire_early(struct cfs_shard *s)
{
	return supply_is_short(s) && !cfs_meta_dying(s->p.meta);
}

/* The free space shows an expiry only seconds later, so the bytes are counted until then. */
static uint64_t left_to_relieve(struct cfs_shard *s, struct trash_relief *relief)
{
	const uint64_t expired = cfs_meta_trash_state(s->p.meta).early[CFS_TRASH_SPACE].bytes;
	const uint64_t needed = space_to_relieve(s);
	uint64_t done;

	if (needed == UINT64_MAX || s->now_ns >= relief->reported_ns) {
		relief->needed_bytes = needed;
		relief->expired_bytes = expired;
	}
	if (expired < relief->expired_bytes) /* the count starts again after a day's pause */
		relief->expired_bytes = 0;
	done = cfs_min(expired - relief->expired_bytes, relief->needed_bytes);
	return cfs_min(needed, relief->needed_bytes - done);
}

static void expire_early(struct cfs_shard *s, struct shard_trash *t)
{
	const struct trash_choice *choice = &t->pass.last;
	const uint64_t now_ns = batch_elapsed_ns(s);
	const uint64_t other_ns = choice->frees_data ? oldest_elsewhere_ns(s) : 0;
	uint64_t until_ns = UINT64_MAX, left;

	if (!supply_is_short(s))
		t->pass.until_ns = 0;
	if (!choice->found || !may_expire_early(s))
		return;
	if (other_ns) {
		if (now_ns - choice->elapsed_ns + 1 >= other_ns)
			t->pass.until_ns = now_ns + 1 - other_ns + other_ns / OVERSHOOT_DIVISOR;
		if (!t->pass.until_ns || choice->elapsed_ns > t->pass.until_ns)
			return;
		until_ns = t->pass.until_ns;
	}
	left = choice->frees_data ? left_to_relieve(s, &t->pass.relief) : UINT64_MAX;
	if (!left)
		return;
	t->pass.relief.reported_ns = s->now_ns + REPORTED_NS;
	if (left < CFS_EXPIRE_BYTES)
		until_ns = choice->elapsed_ns; /* a whole step would take more than is needed */
	cfs_shard_delete_soon(s);
	jobs_step(s, choice->frees_data ? CFS_STEP_TRASH_DATA : CFS_STEP_TRASH_STATE, choice->uid,
		  until_ns);
}

static void next_phase(struct cfs_shard *s, struct shard_trash *t)
{
	t->pass.cursor = 0;
	t->pass.phase = t->pass.phase == TRASH_OLDEST ? TRASH_IDLE : t->pass.phase + 1;
	if (t->pass.phase == TRASH_LARGEST) {
		shard_space(s);
		t->pass.next =
			(struct trash_choice){ .frees_data = !state_lacks_for_good(s),
					       .last_id = cfs_meta_volumes(s->p.meta)->last_id };
		t->pass.largest_bytes = 0;
		for (unsigned i = 0; i < CFS_SHARDS_MAX; i++)
			if (t->others[i].offer.bytes)
				t->pass.largest_bytes =
					cfs_max(t->pass.largest_bytes,
						held_elsewhere(t, t->others[i].offer.uid));
	} else if (t->pass.phase == TRASH_IDLE) {
		t->pass.last = t->pass.next;
		if (t->pass.due_ns <= s->now_ns)
			t->pass.due_ns = s->now_ns + t->pass.looked * REST_NS;
		t->pass.looked = 0;
		expire_early(s, t);
	}
}

bool trash_run(struct cfs_shard *s, struct lane *lane)
{
	struct shard_trash *t = &s->trash;

	if (t->epoch != s->epoch)
		memset(&t->pass, 0, sizeof(t->pass));
	t->epoch = s->epoch;
	if (!cfs_meta_volumes(s->p.meta)->trash_entries)
		return false;
	if (cfs_meta_trash_needs_upkeep(s->p.meta))
		jobs_step(s, CFS_STEP_TRASH_UPKEEP, 0, 0);
	if (t->pass.phase == TRASH_IDLE) {
		if (s->now_ns < t->pass.due_ns && !may_expire_early(s))
			return false;
		t->pass.phase = TRASH_AGES;
		if (s->now_ns < t->pass.due_ns)
			next_phase(s, t);
	}
	for (unsigned left = JOBS_LOOKS_MAX, busy = lane->busy;
	     left && lane->busy == busy && t->pass.phase != TRASH_IDLE; left--) {
		if (!(t->pass.phase == TRASH_AGES ? check_age : weigh_owner)(s, t))
			next_phase(s, t);
		else if (lane->busy == busy)
			t->pass.looked++;
	}
	return t->pass.phase != TRASH_IDLE;
}
