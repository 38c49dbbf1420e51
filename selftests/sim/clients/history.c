// SPDX-License-Identifier: MIT
/* history.c - see history.h. */
#include "selftests/sim/clients/history.h"

#include "selftests/sim/clients/faults.h"
#include "selftests/sim/clients/programs.h"

#define CHANGES_SHOWN 6u
#define RIVALS_MAX 8U /* Only the newest changes are compared with each other. */

static uint64_t n_queries;

struct change *history_add(struct history *history, uint64_t value, bool contested)
{
	struct change *change = zeroed(sizeof(*change));

	*change = (struct change){
		.older = history->newest,
		.value = value,
		.mount = current->mount,
		.begin_ns = now(),
		.end_ns = NEVER,
		.stored_ns = NEVER,
		.accepted = true,
		.contested = contested,
	};
	history->newest = change;
	return change;
}

void change_end(struct change *change, int err, bool dying)
{
	change->accepted &= !err;
	if (!err || !dying)
		change->end_ns = now();
}

void change_cancel(struct change *change)
{
	change->accepted = false;
	change->cancelled = true;
}

void history_stored(const struct history *history, uint64_t from_ns, uint64_t to_ns)
{
	for (struct change *c = history->newest; c && c->begin_ns >= from_ns; c = c->older)
		if (c->mount == current->mount && c->end_ns <= to_ns)
			c->stored_ns = cfs_min(c->stored_ns, now());
}

void history_audited(const struct history *history, uint64_t value)
{
	struct change *c = history->newest;

	while (c && c->value != value)
		c = c->older;
	if (c && value) /* Only a write has a value that no other change has. */
		c->audited = true;
}

void history_lost(const struct history *history)
{
	for (struct change *c = history->newest; c; c = c->older)
		if (c->mount == current->mount && c->stored_ns == NEVER)
			c->accepted = false;
}

/* Data that has lost its lease must find room again, and holds back later writes until then. */
static bool may_lack_lease(const struct change *change)
{
	return was_exposed(change->mount, EXPOSED_DIRTY,
			   has_lacked_room(change->begin_ns) ? 0 : change->begin_ns);
}

/* Whether the observation must show this change or a later one. */
static bool is_binding(const struct change *change, const struct mount *reader,
		       const struct observation *seen)
{
	if (!change->accepted || change->end_ns > seen->begin_ns)
		return false;
	if (change->stored_ns <= seen->begin_ns)
		return true;
	if (seen->where == SEEN_ON_SERVERS)
		return change->audited;
	/* An unmount may give the data up before it reports that. Otherwise it marks all as stored. */
	if (seen->where == SEEN_IN_MARKED_SNAPSHOT || change->mount->detached)
		return false;
	if (!may_lack_lease(change))
		return true;
	if (change->contested || change->mount->crashed || change->mount->cache_is_damaged ||
	    may_mistake_own_change(change->mount, change->begin_ns))
		return false;
	/* The data is safe on its mount, but the cluster may have stopped waiting for it. */
	if (change->mount == reader)
		return true;
	return seen->where == SEEN_IN_SNAPSHOT &&
	       !was_exposed(change->mount, EXPOSED_SESSION, change->begin_ns);
}

static void note_changes(const struct history *history, uint64_t value)
{
	unsigned n = 0;

	for (const struct change *c = history->newest; c; c = c->older, n++)
		if (n < CHANGES_SHOWN || (value && c->value == value))
			note("history: m%u %s %" PRIu64 " from %.6f to %.6f, stored at %.6f%s",
			     c->mount->id, c->source ? "copied" : "set", c->value,
			     in_seconds(c->begin_ns), in_seconds(c->end_ns),
			     in_seconds(c->stored_ns), c->accepted ? "" : ", with an error");
}

static const struct change *find_binding(const struct history *history, const struct mount *reader,
					 const struct observation *seen)
{
	const struct change *change = history->newest;

	while (change && !is_binding(change, reader, seen))
		change = change->older;
	return change;
}

static bool is_replaced(const struct change *change, const struct change *binding,
			const struct mount *reader, const struct observation *seen)
{
	const bool is_older = binding && change != binding && change->end_ns <= binding->begin_ns;
	const bool is_beaten = change->winner && change->beaten_ns <= seen->begin_ns &&
			       is_binding(change->winner, reader, seen);

	return (is_older || is_beaten) && (!change->may_be_late || !may_lack_lease(change));
}

static bool allows(const struct history *history, const struct mount *reader,
		   const struct observation *seen, uint64_t value);

static bool may_have_set(struct change *change, uint64_t value)
{
	const struct observation copying = { .begin_ns = change->begin_ns,
					     .end_ns = change->end_ns };

	if (change->is_minimum)
		return value >= change->value;
	if (!change->source)
		return change->value == value || (value && change->value == ANY_VALUE);
	/* Concurrent copies can be each other's sources. */
	if (change->last_query == n_queries)
		return false;
	change->last_query = n_queries;
	return allows(change->source, change->mount, &copying, value);
}

static bool allows(const struct history *history, const struct mount *reader,
		   const struct observation *seen, uint64_t value)
{
	const struct change *binding = find_binding(history, reader, seen);

	if (!binding && !value)
		return true;
	for (struct change *c = history->newest; c; c = c->older)
		if (!c->cancelled && !is_replaced(c, binding, reader, seen) &&
		    c->begin_ns <= seen->end_ns && may_have_set(c, value))
			return true;
	return false;
}

/* The only change that explains what a read has returned, or NULL. */
static const struct change *find_origin(const struct history *history, const struct change *binding,
					const struct observation *seen, uint64_t value)
{
	const struct change *origin = NULL;

	for (struct change *c = history->newest; c; c = c->older) {
		n_queries++;
		if (c->cancelled || is_replaced(c, binding, current->mount, seen) ||
		    !may_have_set(c, value))
			continue;
		if (origin)
			return NULL;
		origin = c;
	}
	return origin;
}

/* A live read shows which of the concurrent changes that had returned was the last. */
static void learn_order(const struct history *history, const struct observation *seen,
			uint64_t value)
{
	const struct change *binding = find_binding(history, current->mount, seen), *origin;
	struct change *rivals[RIVALS_MAX], *c = history->newest;
	unsigned count = 0;

	for (unsigned i = 0; c && i < RIVALS_MAX; i++, c = c->older)
		if (!c->winner && !is_replaced(c, binding, current->mount, seen) &&
		    is_binding(c, current->mount, seen))
			rivals[count++] = c;
	origin = count > 1 ? find_origin(history, binding, seen, value) : NULL;
	if (!origin || origin->is_minimum || !is_binding(origin, current->mount, seen))
		return;
	for (unsigned i = 0; i < count; i++) {
		if (rivals[i] == origin)
			continue;
		rivals[i]->winner = origin;
		rivals[i]->beaten_ns = seen->end_ns;
		reach(SAW_ORDERED_RIVALS);
	}
}

void history_check(const struct history *history, const struct observation *seen, uint64_t value,
		   const char *what, unsigned index)
{
	static const char *const observers[] = { [SEEN_LIVE] = "a read",
						 [SEEN_IN_SNAPSHOT] = "a snapshot",
						 [SEEN_IN_MARKED_SNAPSHOT] = "a marked snapshot",
						 [SEEN_ON_SERVERS] = "the servers' state" };
	const struct mount *reader = current ? current->mount : NULL;
	const struct change *binding;

	cfs_sim_trace_add(world.sim, value);
	n_queries++;
	if (allows(history, reader, seen, value)) {
		if (reader && seen->where == SEEN_LIVE)
			learn_order(history, seen, value);
		return;
	}
	binding = find_binding(history, reader, seen);
	note_changes(history, value);
	fail("%s at %.6f shows %" PRIu64 " in %s[%u], and not %" PRIu64, observers[seen->where],
	     in_seconds(seen->begin_ns), value, what, index, binding ? binding->value : 0);
}
