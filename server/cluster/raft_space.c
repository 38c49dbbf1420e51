// SPDX-License-Identifier: MIT
/*
 * raft_space.c - how large the state may grow on the voters.
 *
 * Each member states its limit in the capacity field of its replies. The state is the same on all
 * members, so a limit stays valid however far its sender lags.
 */
#include "server/cluster/raft_log_i.h"

/* Any other capacity is a floating-point number of units. */
enum {
	CAPACITY_NONE = 0, /* the state directory is full */
	CAPACITY_UNSTATED = 1, /* from servers that only report whether it is */
};

#define UNIT_SHIFT 16U
#define MANTISSA_BITS 11U
#define MANTISSA_MAX ((1U << MANTISSA_BITS) - 1)
#define EXPONENT_MAX 31U
#define SILENCE_ELECTIONS 10U /* a voter that is silent for so many timeouts sets no limit */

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
	return (uint64_t)(capacity & MANTISSA_MAX) << (capacity >> MANTISSA_BITS) << UNIT_SHIFT;
}

void cfs_raft_log_set_state_limit(struct cfs_raft_log *l, uint64_t bytes)
{
	l->capacity = encode(bytes);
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
