// SPDX-License-Identifier: MIT
/*
 * raft_space.c - how large the state may grow on the voters.
 *
 * Each member states its limit in the capacity field of its replies. The state is the same on all
 * members, so a limit stays valid however far its sender lags.
 */
#include "server/raft/raft_space.h"

#include "server/raft/raft_log_i.h"

/* Any other capacity is a floating-point number of units, whose lowest bit is STARVED. */
enum {
	CAPACITY_NONE = 0, /* the state directory is full */
	CAPACITY_UNSTATED = 1, /* from servers that only report whether it is */
};

#define STARVED 1U
#define UNIT_SHIFT 16U
#define MANTISSA_BITS 11U
#define MANTISSA_MAX ((1U << MANTISSA_BITS) - 1)
#define EXPONENT_MAX 31U
#define SILENCE_ELECTIONS 10U /* a voter that is silent for so many timeouts sets no limit */
#define INFLIGHT_ENTRIES 64U /* a follower may have so many that it has not stored */

static uint16_t encode(uint64_t bytes)
{
	uint64_t units = cfs_max(bytes >> UNIT_SHIFT, CAPACITY_UNSTATED + 1ULL);
	unsigned exponent = 0;

	for (; units > MANTISSA_MAX; units >>= 1)
		exponent++;
	return exponent > EXPONENT_MAX ? UINT16_MAX : (uint16_t)(exponent << MANTISSA_BITS | units);
}

static uint64_t decode(uint16_t capacity)
{
	if (capacity <= CAPACITY_UNSTATED)
		return UINT64_MAX;
	return (uint64_t)(capacity & MANTISSA_MAX & ~STARVED)
	       << (capacity >> MANTISSA_BITS) << UNIT_SHIFT;
}

void cfs_raft_log_set_state_limit(struct cfs_raft_log *l, uint64_t bytes)
{
	l->capacity = (uint16_t)(encode(bytes) & ~STARVED);
}

void cfs_raft_log_set_starved(struct cfs_raft_log *l)
{
	l->capacity |= STARVED;
}

static bool says_starved(uint16_t capacity)
{
	return capacity > CAPACITY_UNSTATED && capacity & STARVED;
}

bool cfs_raft_log_is_starved(const struct cfs_raft_log *l)
{
	return says_starved(l->capacity);
}

uint64_t cfs_raft_log_stored(const struct cfs_raft_log *l)
{
	return l->raft.last_stored;
}

uint16_t cfs_raft_capacity(struct cfs_raft_log *l)
{
	if (!cfs_raft_has_space(l))
		return CAPACITY_NONE;
	return l->capacity ? l->capacity : CAPACITY_UNSTATED;
}

static const struct raft_contact *recent_contact(const struct cfs_raft_log *l, uint64_t id)
{
	const uint64_t silence_ns = CFS_NSEC_PER_MSEC * SILENCE_ELECTIONS * l->election_ms;

	for (const struct raft_contact *c = l->contacts; c < l->contacts + l->n_contacts; c++)
		if (c->id == id && cfs_clock_boot_ns(l->clock) - c->stamp_ns < silence_ns)
			return c;
	return NULL;
}

bool cfs_raft_log_knows_limit(const struct cfs_raft_log *l, uint64_t id)
{
	const struct raft_contact *c = recent_contact(l, id);

	return id == l->raft.id || (c && c->capacity != CAPACITY_UNSTATED);
}

static bool is_starved(const struct cfs_raft_log *l, uint64_t id)
{
	const struct raft_contact *c = l->leader ? recent_contact(l, id) : NULL;

	return c && says_starved(c->capacity);
}

bool cfs_raft_log_has_starved(const struct cfs_raft_log *l)
{
	for (unsigned i = 0; i < l->n_contacts; i++)
		if (is_starved(l, l->contacts[i].id))
			return true;
	return false;
}

bool cfs_raft_log_owes_checkpoint(const struct cfs_raft_log *l)
{
	struct cfs_raft_peer peers[CFS_RAFT_SERVERS_MAX];
	uint64_t index;
	const unsigned n = cfs_raft_log_has_starved(l) ? cfs_raft_log_members(l, peers, &index) : 0;

	for (const struct cfs_raft_peer *p = peers; p < peers + n; p++)
		if (is_starved(l, p->id) && l->command > l->snap_index &&
		    p->match + INFLIGHT_ENTRIES < l->command &&
		    p->match + INFLIGHT_ENTRIES >= l->elog.first)
			return true;
	return false;
}

uint64_t cfs_raft_log_state_limit(const struct cfs_raft_log *l)
{
	const struct raft_configuration *conf = &l->raft.configuration;
	unsigned voters = 0, applying = 0, stalled = 0;
	uint64_t limit = decode(l->capacity);

	for (unsigned i = 0; l->leader && i < conf->n; i++) {
		const struct raft_contact *c = recent_contact(l, conf->servers[i].id);

		if (conf->servers[i].role != RAFT_VOTER)
			continue;
		voters++;
		applying += conf->servers[i].id == l->raft.id || (c && c->capacity);
		stalled += c && !c->capacity;
		if (c)
			limit = cfs_min(limit, decode(c->capacity));
	}
	/* A voter that cannot apply takes no checkpoint. The quorum must not need its journal. */
	return stalled && applying <= voters / 2 ? 0 : limit;
}
