// SPDX-License-Identifier: MIT
/*
 * shortage.c - whether a shortage of space is lasting. Runs on the shard's thread.
 *
 * It is so at once if stored data has caused it. With any other cause, such as an outage, a move or
 * another program's files in the state directory, it must first have lasted for down_out_ms.
 *
 * Only time counts in which a leader has seen the shortage, and deleting would have helped. The
 * leader logs the sum, and the next one continues from there. The next leader does not know the
 * earlier capacity, so it cannot tell the cause of a shortage that it inherits, and lets it last.
 */
#include "server/leader/admit/access.h"
#include "server/meta/elapsed.h"

#define REPORTS_NS (3 * CFS_NSEC_PER_SEC) /* until a new leader has heard of all targets */
#define LOGGED_STEPS 128u /* of one shortage: an election costs at most 4.7 of 600 s */

static bool is_short_with(const struct cfs_shard *s, uint64_t free_bytes)
{
	return space_pool_of(s, free_bytes) < s->space_total / SPACE_SHORT_PART;
}

static bool data_is_short(const struct cfs_shard *s)
{
	return is_short_with(s, s->space_free);
}

static bool data_fills_cluster(const struct cfs_shard *s)
{
	return s->space_withheld != CFS_ALL_WITHHELD && !s->space.short_inherited &&
	       is_short_with(s, s->space_free + s->space_withheld);
}

static bool state_nears_limit(const struct cfs_shard *s)
{
	return s->space.state_used > s->space.state_limit - s->space.state_limit / SPACE_SHORT_PART;
}

static uint64_t lasting_ns(const struct cfs_shard *s)
{
	return s->p.down_out_ms * CFS_NSEC_PER_MSEC;
}

static void track(const struct cfs_shard *s, bool is_short, uint64_t seen_ns, uint64_t *age_ns)
{
	if (is_short) /* it may have begun just before its first sample */
		*age_ns = cfs_min(*age_ns ? *age_ns + seen_ns : 1, lasting_ns(s));
	else if (s->now_ns >= s->space.short_first_ns + REPORTS_NS)
		*age_ns = 0;
}

static void take_over(struct cfs_shard *s)
{
	const struct cfs_shortage_ages *logged = &cfs_meta_clocks(s->p.meta)->shortage;
	struct shard_space *sp = &s->space;

	sp->data_short_ns = logged->data_ns;
	sp->short_inherited = logged->data_ns != 0;
	sp->state_short_ns = logged->state_ns;
	sp->short_epoch = s->epoch;
	sp->short_first_ns = s->now_ns;
	sp->short_last_ns = s->now_ns;
}

void shortage_sampled(struct cfs_shard *s)
{
	struct shard_space *sp = &s->space;
	uint64_t seen_ns;

	s->space_withheld = s->p.withheld_space ? s->p.withheld_space(s->p.arg) : 0;
	if (!s->ready)
		return;
	if (sp->short_epoch != s->epoch)
		take_over(s);
	seen_ns = s->now_ns - sp->short_last_ns;
	sp->short_last_ns = s->now_ns;
	track(s, data_is_short(s) && !data_fills_cluster(s),
	      s->space_withheld == CFS_ALL_WITHHELD ? 0 : seen_ns, &sp->data_short_ns);
	sp->short_inherited &= sp->data_short_ns != 0;
	track(s, s->state_full, seen_ns, &sp->state_short_ns);
}

static bool is_counting(const struct cfs_shard *s)
{
	return s->p.down_out_ms && s->ready && s->space.short_epoch == s->epoch;
}

static bool is_outdated(const struct cfs_shard *s, uint64_t logged_ns, uint64_t age_ns)
{
	const uint64_t step_ns = lasting_ns(s) / LOGGED_STEPS;

	return age_ns < logged_ns || (age_ns && !logged_ns) ||
	       age_ns / step_ns > logged_ns / step_ns;
}

bool shortage_is_unlogged(const struct cfs_shard *s)
{
	const struct cfs_shortage_ages *logged = &cfs_meta_clocks(s->p.meta)->shortage;
	const struct shard_space *sp = &s->space;

	return is_counting(s) && (is_outdated(s, logged->data_ns, sp->data_short_ns) ||
				  is_outdated(s, logged->state_ns, sp->state_short_ns));
}

static bool has_lasted(const struct cfs_shard *s, uint64_t age_ns)
{
	return is_counting(s) && age_ns >= lasting_ns(s);
}

bool space_lacks_for_good(struct cfs_shard *s)
{
	return data_is_short(s) && s->space_withheld != CFS_ALL_WITHHELD &&
	       (data_fills_cluster(s) || has_lasted(s, s->space.data_short_ns));
}

uint64_t space_to_relieve(const struct cfs_shard *s)
{
	if (!data_is_short(s))
		return 0;
	/* What a disturbance withholds is an estimate, which must not cost more trash. */
	if (!s->space_withheld && !s->space.short_inherited)
		return UINT64_MAX;
	return s->space_total / SPACE_SHORT_PART - space_pool_of(s, s->space_free);
}

bool state_lacks_for_good(struct cfs_shard *s)
{
	if (s->space.state_limit && state_nears_limit(s))
		return true;
	return s->state_full &&
	       (has_lasted(s, s->space.state_short_ns) || !s->p.state_fills_directory ||
		s->p.state_fills_directory(s->p.arg));
}
