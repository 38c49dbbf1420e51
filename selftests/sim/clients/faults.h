/* SPDX-License-Identifier: MIT */
/*
 * faults.h - injects faults, and says what they may cost.
 *
 * The costs follow from the injected faults alone, never from what clients or servers report.
 */
#ifndef CFS_CLIENTSIM_FAULTS_H
#define CFS_CLIENTSIM_FAULTS_H

#include "selftests/sim/clients/calls.h"

/* Injects a random number of faults, and sets world.ending when the last one is over. */
void faults_start(void);
/* A fault that is due may be aimed at this request. */
void faults_request_begins(struct process *p);
void faults_request_ends(const struct process *p);
/* The same for this message, which a mount sends or gets. */
void faults_see_message(struct mount *mount, enum direction direction,
			const struct cfs_msg_hdr *hdr);
/* How much longer than usual a message takes that starts now. */
uint64_t faults_lag_ns(const struct mount *mount, enum direction direction);
/* Whether the message that is arriving is lost, together with its connection. */
bool faults_lose_message(struct mount *mount, const struct cfs_msg_hdr *hdr);
/* The current task has a reply, and may stall so that a recall overtakes its use. */
void faults_delay_reply(void);
/* A leader may change within @length_ns, which makes an outage cost more. */
void faults_leader_changes(uint64_t length_ns);
/* Whether only a long outage is going on, during which programs may slow down. */
bool faults_are_dormant(void);

/* Whether @mount has had a sound link and one leader since @since_ns. */
bool faults_have_spared(const struct mount *mount, uint64_t since_ns);

/* Keeps the faults from ending within @duration_ns, and returns that. */
uint64_t faults_last(uint64_t duration_ns);
/* Starts an outage. If @evicts, the administrator evicts the mount, mostly before that ends. */
void faults_cut_off(struct mount *mount, bool evicts);
/* False if the last change of the leader is too recent. */
bool faults_depose_leader(void);

/* Replaces @mount, which has crashed or has been unmounted. It may have lost all unless @stored. */
void faults_replace(struct mount *mount, bool stored);
/* Write-back fails for @length_ns, so a recall may give the data up. */
void faults_expose_dirty(uint64_t length_ns);

/* Whether @mount has been exposed that far at any time since @since_ns. */
bool was_exposed(const struct mount *mount, enum exposure exposure, uint64_t since_ns);
/* Whether it may have taken a change of its own that timed out for a rival's, after an eviction. */
bool may_mistake_own_change(const struct mount *mount, uint64_t since_ns);

/* The same for its dirty data, by a fault that keeps it from telling the leader. */
static inline bool was_cut_off(const struct mount *mount, uint64_t since_ns)
{
	return mount->exposed_until_ns[EXPOSED_DIRTY] > since_ns;
}

#endif
