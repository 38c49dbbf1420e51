// SPDX-License-Identifier: MIT
/*
 * borrow.c - a shard with volumes under another shard's quota; see slices.h.
 *
 * A slice grows only by a grant for its version, and each shrinking starts a new version. A grant
 * that arrives late, or twice, therefore cannot bring back what has been returned.
 *
 * Each quota has one *ask* and one log record in progress at most.
 */
#include "server/leader/admit/slices_i.h"

#define KEEP_NS (500 * CFS_NSEC_PER_MSEC) /* for the request that a grant was made for */
#define LOW_DIVISOR 4u /* More is asked for when this part of the unused slice is left. */
#define FAIR_DIVISOR 3u /* No grant has a greater part of what is free as its margin. */

struct ask {
	bool is_open;
	uint64_t ticket; /* also its tag */
	uint64_t start_ns, sent_ns;
	uint64_t flags; /* CFS_REPORT_WANTS_* */
	struct cfs_amount need, sent_need; /* the least since the last message, and in that */
};

struct borrower {
	struct cfs_hnode node;
	struct cfs_list turn;
	uint64_t dir;
	struct ask ask;
	uint64_t joined_ticket, known_ticket; /* The home has logged the report of the latter. */
	struct cfs_amount reported; /* the usage in the last report */
	uint64_t home_life, home_stamp; /* of its newest message */
	struct cfs_amount ceiling;
	uint64_t ceiling_ticket;
	uint64_t view_ns;

	enum cfs_slice_step logging; /* or 0 */
	struct cfs_amount shrunk; /* while a CFS_SLICE_SHRINK is in the log */
	struct cfs_amount low; /* the unused amount below which it asks for more */
	bool resets_low; /* when the grant has been logged */
	struct cfs_amount kept;
	uint64_t kept_until_ns;

	uint64_t round, round_flags; /* of the last recall */
	uint64_t round_ns; /* when that round first arrived */
	bool owes_answer;
	uint64_t due_ns;
};

/* ---- the table ---- */

static struct borrower *borrower_find(const struct cfs_shard *s, uint64_t dir)
{
	return cfs_htable_find(&s->slices->borrowers, dir, struct borrower, node);
}

static struct borrower *borrower_get(struct cfs_shard *s, uint64_t dir)
{
	struct borrower *b = borrower_find(s, dir);

	if (b || !(b = calloc(1, sizeof(*b))))
		return b;
	b->dir = dir;
	b->joined_ticket = slices_new_ticket(s);
	cfs_htable_add(&s->slices->borrowers, &b->node, dir);
	cfs_list_add_tail(&s->slices->borrower_turns, &b->turn);
	return b;
}

static void borrower_free(struct cfs_shard *s, struct borrower *b)
{
	cfs_htable_del(&s->slices->borrowers, &b->node);
	cfs_list_del(&b->turn);
	free(b);
}

bool borrower_load(struct cfs_shard *s, uint64_t dir)
{
	return borrower_get(s, dir);
}

void borrowers_free(struct cfs_shard *s)
{
	struct borrower *b;

	cfs_htable_for_each(b, &s->slices->borrowers, node)
		borrower_free(s, b);
	cfs_htable_free(&s->slices->borrowers);
}

/* ---- reports ---- */

/* The applied state. */
struct standing {
	struct cfs_limit limit;
	struct cfs_quota_span span;
};

static bool read_standing(struct cfs_shard *s, uint64_t dir, struct standing *ret)
{
	return !cfs_meta_quota(s->p.meta, dir, &ret->limit, &ret->span);
}

/* Completes and sends a report whose tags, flags, floor and need are set. */
static void send_report(struct cfs_shard *s, const struct standing *st,
			struct cfs_junction_msg *msg, struct cfs_slice_report *report)
{
	msg->kind = CFS_JUNCTION_REPORT;
	msg->root = st->limit.id;
	msg->shard = cfs_shard_of(msg->root);
	if (st->span.volumes) {
		report->version = st->span.slice.version;
		report->slice = st->span.slice.amount;
		report->used = st->limit.here;
		report->claimed = slices_claimed(s, &st->limit);
	} else {
		msg->value = CFS_REPORT_LEFT;
		*report = (struct cfs_slice_report){ .version = 0 };
	}
	slices_send(s, msg, report, sizeof(*report));
}

static void log_change(struct cfs_shard *s, struct borrower *b, enum cfs_slice_step step,
		       const struct cfs_slice *slice)
{
	const struct cfs_slice_change change = {
		.step = step, .dir = b->dir, .shard = s->p.shard, .slice = *slice
	};

	if (slices_log(s, &change))
		b->logging = step;
}

/* The quota has ended with its shard. Its volumes go on until an audit has attached them anew. */
static bool outlives_home(struct cfs_shard *s, struct borrower *b, const struct standing *st)
{
	const struct cfs_slice unlimited = { .version = st->span.slice.version,
					     .life = st->span.slice.life,
					     .amount = { { CFS_SLICE_MAX, CFS_SLICE_MAX } } };
	const uint64_t life = cfs_max(b->home_life, unlimited.life);

	if (!life || !peer_is_gone(s, cfs_shard_of(b->dir), life))
		return false;
	if (st->span.volumes && !b->logging && slice_exceeds(&unlimited.amount, &st->limit.slice))
		log_change(s, b, CFS_SLICE_ACCEPT, &unlimited);
	b->known_ticket = slices_new_ticket(s);
	b->reported = st->limit.here;
	b->ask.is_open = false;
	return true;
}

/* Sends or repeats the ask. The answer to one that is older than @ticket would not do. */
static void ask(struct cfs_shard *s, struct borrower *b, uint64_t flags, uint64_t ticket)
{
	struct ask *a = &b->ask;
	struct standing st;

	if (s->grace || !read_standing(s, b->dir, &st) || outlives_home(s, b, &st))
		return;
	if (!a->is_open || (ticket > a->ticket && s->now_ns - a->start_ns >= SLICE_ROUND_NS))
		*a = (struct ask){ .is_open = true,
				   .ticket = slices_new_ticket(s),
				   .start_ns = s->now_ns,
				   .need = a->need };
	a->flags |= flags;
	if (b->logging || (a->sent_ns && s->now_ns - a->sent_ns < SLICE_RESEND_NS))
		return;
	send_report(s, &st, &(struct cfs_junction_msg){ .id = a->ticket, .value = a->flags },
		    &(struct cfs_slice_report){ .need = a->need });
	b->reported = st.limit.here;
	b->due_ns = s->now_ns + SLICE_RETRY_TICKS * s->tick_ns;
	a->sent_ns = s->now_ns;
	a->sent_need = a->need;
	a->need = (struct cfs_amount){ { 0 } };
}

/* ---- admission ---- */

void borrower_enforce(struct cfs_shard *s, struct cfs_limit *limit)
{
	struct borrower *b = borrower_find(s, limit->id);
	const struct cfs_amount claimed = slices_claimed(s, limit);
	struct cfs_amount most = slice_limits(limit), taken;
	bool is_low = false;

	for (enum cfs_measure m = 0; m < CFS_MEASURES; m++) {
		uint64_t slice = limit->slice.v[m];

		if (b && b->logging == CFS_SLICE_SHRINK)
			slice = cfs_min(slice, b->shrunk.v[m]);
		/* A limit of 0 would mean none, and a new leader honours claims up to the whole one. */
		most.v[m] = cfs_max(cfs_min(most.v[m], CFS_SLICE_MAX), slice) + 1;
		taken.v[m] = most.v[m] - slice + limit->here.v[m];
		is_low |= b && slice_minus(slice, claimed.v[m]) < b->low.v[m];
	}
	limit->usage = (struct cfs_usage){ .bytes = taken.v[CFS_MEASURE_BYTES],
					   .inodes = taken.v[CFS_MEASURE_INODES],
					   .limit_bytes = most.v[CFS_MEASURE_BYTES],
					   .limit_inodes = most.v[CFS_MEASURE_INODES] };
	if (is_low) {
		b->low = (struct cfs_amount){ { 0 } };
		ask(s, b, CFS_REPORT_WANTS_MORE, 0);
	}
}

struct cfs_amount borrower_ceiling(struct cfs_shard *s, uint64_t dir, uint64_t ticket)
{
	const struct borrower *b = borrower_find(s, dir);
	struct cfs_amount ceiling = { { CFS_SLICE_MAX, CFS_SLICE_MAX } };

	for (enum cfs_measure m = 0; b && b->ceiling_ticket > ticket && m < CFS_MEASURES; m++)
		ceiling.v[m] = cfs_min(ceiling.v[m], b->ceiling.v[m]);
	return ceiling;
}

/* The least need goes first, so that a request that has to wait does not hold up smaller ones. */
void borrower_obtain(struct cfs_shard *s, uint64_t dir, const struct cfs_amount *need,
		     uint64_t ticket)
{
	struct borrower *b = borrower_get(s, dir);

	if (!b)
		return;
	for (enum cfs_measure m = 0; m < CFS_MEASURES; m++) {
		uint64_t *least = &b->ask.need.v[m];

		if (need->v[m] && (!*least || need->v[m] < *least))
			*least = need->v[m];
	}
	ask(s, b, CFS_REPORT_WANTS_MORE, ticket);
}

void borrower_stop_keeping(struct cfs_shard *s, uint64_t dir)
{
	struct borrower *b = borrower_find(s, dir);

	if (b)
		b->kept_until_ns = 0;
}

bool borrower_refresh(struct cfs_shard *s, uint64_t dir, const struct slice_waiter *waiter)
{
	struct borrower *b = borrower_get(s, dir);

	if (!b)
		return false;
	if (!slices_view_is_due(s, b->view_ns))
		return b->logging == CFS_SLICE_ACCEPT && b->view_ns >= waiter->since_ns;
	ask(s, b, CFS_REPORT_WANTS_VIEW, waiter->ticket);
	return slices_view_is_awaited(s, b->view_ns, waiter->since_ns);
}

void borrower_joined(struct cfs_shard *s, uint64_t dir, bool is_new)
{
	struct borrower *b = borrower_get(s, dir);
	struct standing st;

	if (!b || !read_standing(s, dir, &st) || (is_new && st.span.slice.life))
		return;
	b->joined_ticket = slices_new_ticket(s);
	if (is_new)
		ask(s, b, CFS_REPORT_WANTS_MORE, b->joined_ticket);
	else
		b->due_ns = 0; /* One report covers all volumes of this tick. */
}

bool borrower_is_known(struct cfs_shard *s, uint64_t dir)
{
	const struct borrower *b = borrower_get(s, dir);

	return b && b->known_ticket > b->joined_ticket;
}

/* ---- grants ---- */

/* A restored home may not know of an older grant. */
static bool note_stamp(struct borrower *b, const struct cfs_junction_msg *msg)
{
	if (msg->life < b->home_life || (msg->life == b->home_life && msg->floor < b->home_stamp))
		return false;
	b->home_life = msg->life;
	b->home_stamp = msg->floor;
	return true;
}

static void reset_low(struct cfs_shard *s, struct borrower *b, const struct standing *st)
{
	const struct cfs_amount claimed = slices_claimed(s, &st->limit);

	for (enum cfs_measure m = 0; b->resets_low && m < CFS_MEASURES; m++)
		b->low.v[m] = slice_minus(st->limit.slice.v[m], claimed.v[m]) / LOW_DIVISOR;
	b->resets_low = false;
}

void borrower_receive_grant(struct cfs_shard *s, const struct cfs_junction_msg *msg,
			    const struct cfs_slice_grant *grant)
{
	const struct cfs_amount most = { { CFS_SLICE_MAX, CFS_SLICE_MAX } };
	struct borrower *b = borrower_find(s, msg->root);
	struct standing st;

	if (!b || msg->id != b->ask.ticket || b->logging || !note_stamp(b, msg) ||
	    slice_exceeds(&grant->slice.amount, &most) || !read_standing(s, b->dir, &st))
		return;
	if (grant->slice.version != st.span.slice.version) /* The ask is repeated. */
		return;
	if (!st.span.volumes) {
		borrower_free(s, b);
		return;
	}
	b->known_ticket = b->ceiling_ticket = b->ask.ticket;
	b->ceiling = grant->ceiling;
	b->ask.is_open &= (msg->value & CFS_GRANT_PENDING) != 0;
	if (!b->ask.is_open && b->ask.flags & CFS_REPORT_WANTS_VIEW)
		b->view_ns = s->now_ns;
	if (!b->ask.is_open && b->known_ticket > b->joined_ticket)
		b->due_ns = s->now_ns + s->lease_ns;
	if (slice_exceeds(&b->ask.sent_need, &st.limit.slice) &&
	    !slice_exceeds(&b->ask.sent_need, &grant->slice.amount)) {
		b->kept = b->ask.sent_need;
		b->kept_until_ns = s->now_ns + KEEP_NS;
	}
	b->resets_low = b->ask.flags & CFS_REPORT_WANTS_MORE || !b->low.v[CFS_MEASURE_INODES];
	if (memcmp(&grant->slice, &st.span.slice, sizeof(grant->slice)))
		log_change(s, b, CFS_SLICE_ACCEPT, &grant->slice);
	else
		reset_low(s, b, &st);
}

/* ---- returning ---- */

/* Admission keeps to the smaller slice from now on. Return: whether that is being logged. */
static bool shrink(struct cfs_shard *s, struct borrower *b, const struct standing *st,
		   const struct cfs_amount *target, bool renews)
{
	if (!renews && !slice_exceeds(&st->limit.slice, target))
		return false;
	b->shrunk = *target;
	b->low = (struct cfs_amount){ { 0 } };
	log_change(s, b, CFS_SLICE_SHRINK,
		   &(struct cfs_slice){ .version = st->span.slice.version, .amount = *target });
	return b->logging;
}

/* A surrender waits for the writers, so an empty slice tells the home that they have been trimmed. */
static bool obey_recall(struct cfs_shard *s, struct borrower *b, const struct standing *st)
{
	uint64_t granted_bytes;
	const bool trimmed = quota_trim(s, b->dir, b->round_ns, &granted_bytes);
	struct cfs_amount target = slices_claimed(s, &st->limit);

	for (enum cfs_measure m = 0; m < CFS_MEASURES; m++) {
		if (b->round_flags & CFS_RECALL_SURRENDER(m))
			target.v[m] = trimmed ? 0 : cfs_max(target.v[m], (uint64_t)1);
		else if (!slice_limits(&st->limit).v[m] && st->limit.slice.v[m] == CFS_SLICE_MAX)
			target.v[m] = CFS_SLICE_MAX;
		else if (s->now_ns < b->kept_until_ns)
			target.v[m] = cfs_max(target.v[m], b->kept.v[m]);
	}
	return shrink(s, b, st, &target, b->round_flags & CFS_RECALL_RENEW);
}

static void answer_recall(struct cfs_shard *s, struct borrower *b, const struct standing *st)
{
	const uint64_t trim_since_ns = b->round_flags & CFS_RECALL_FIRM ? b->round_ns : 0;

	send_report(
		s, st, &(struct cfs_junction_msg){ .request = b->round },
		&(struct cfs_slice_report){ .floor = slices_floor(s, &st->limit, trim_since_ns) });
	b->owes_answer = false;
	/* The home does not acknowledge this, so the next turn reports a change again. */
	if (memcmp(&b->reported, &st->limit.here, sizeof(b->reported)))
		b->reported.v[CFS_MEASURE_INODES] = UINT64_MAX;
}

void borrower_receive_recall(struct cfs_shard *s, const struct cfs_junction_msg *msg)
{
	struct borrower *b = borrower_find(s, msg->root);
	struct standing st;

	if (!read_standing(s, msg->root, &st))
		return;
	if (!b && !st.span.volumes)
		send_report(s, &st, &(struct cfs_junction_msg){ .request = msg->id },
			    &(struct cfs_slice_report){ .version = 0 });
	if (!b || !note_stamp(b, msg))
		return;
	if (b->round != msg->id)
		b->round_ns = s->now_ns;
	b->round = msg->id;
	b->round_flags = msg->value;
	b->owes_answer = true;
	if (!b->logging && !(msg->value & CFS_RECALL_FIRM && obey_recall(s, b, &st)))
		answer_recall(s, b, &st);
}

void borrower_record_done(struct cfs_shard *s, const struct cfs_slice_change *change)
{
	struct borrower *b = borrower_find(s, change->dir);
	struct standing st;

	b->logging = 0;
	if (!read_standing(s, b->dir, &st))
		return;
	reset_low(s, b, &st);
	if (b->owes_answer)
		answer_recall(s, b, &st);
	else if (change->step == CFS_SLICE_SHRINK)
		ask(s, b, 0, slices_new_ticket(s));
}

/* What deletions have freed would make the others wait if this shard went down. */
static bool return_surplus(struct cfs_shard *s, struct borrower *b, const struct standing *st)
{
	const struct cfs_amount claimed = slices_claimed(s, &st->limit);
	const struct cfs_slice *slice = &st->span.slice;
	struct cfs_amount target = slice->amount;

	for (enum cfs_measure m = 0; m < CFS_MEASURES; m++) {
		const uint64_t unused =
			slice_minus(slice->limit.v[m], slice->elsewhere.v[m] + claimed.v[m]);
		const uint64_t fair = cfs_min(unused / FAIR_DIVISOR, slice_margin_max(m));

		if (slice->limit.v[m] && slice_minus(target.v[m], claimed.v[m]) > 2 * fair + 1)
			target.v[m] = claimed.v[m] + fair;
	}
	return s->now_ns >= b->kept_until_ns && shrink(s, b, st, &target, false);
}

/* A report tells the home of growth that no request has asked for, such as that of a rollback. */
static void take_turn(struct cfs_shard *s, struct borrower *b)
{
	struct standing st;
	bool is_reported;

	if (b->logging || !read_standing(s, b->dir, &st))
		return;
	b->due_ns = s->now_ns + s->lease_ns;
	if (outlives_home(s, b, &st)) {
		if (!st.span.volumes)
			borrower_free(s, b);
		return;
	}
	is_reported = st.span.volumes && !b->ask.is_open && b->known_ticket > b->joined_ticket &&
		      !memcmp(&b->reported, &st.limit.here, sizeof(b->reported));
	if (!return_surplus(s, b, &st) && !is_reported)
		ask(s, b, 0, b->joined_ticket);
}

void borrowers_tick(struct cfs_shard *s)
{
	struct cfs_list *all = &s->slices->borrower_turns;
	unsigned turns = 0;

	for (size_t left = s->slices->borrowers.n; left && turns < SLICE_TURNS_MAX; left--) {
		struct borrower *b = cfs_list_first(all, struct borrower, turn);
		/* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): cfs_list_del() has changed all->next */
		const bool is_due = s->now_ns >= b->due_ns;

		cfs_list_del(&b->turn);
		cfs_list_add_tail(all, &b->turn);
		if (!is_due)
			continue;
		take_turn(s, b);
		turns++;
	}
}
