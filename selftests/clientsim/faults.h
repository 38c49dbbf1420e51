/* SPDX-License-Identifier: MIT */
/*
 * faults.h - injects faults, and says what they may cost.
 *
 * The costs follow from the injected faults alone, never from what clients or servers report.
 */
#ifndef CFS_CLIENTSIM_FAULTS_H
#define CFS_CLIENTSIM_FAULTS_H

#include "selftests/clientsim/calls.h"

/* Injects a random number of faults, and sets world.ending when the last one is over. */
void faults_start(void);
/* A fault that is due may be aimed at this request. */
void faults_request_begins(struct process *p);
void faults_request_ends(const struct process *p);
/* Whether the message that is arriving is lost, together with its connection. */
bool faults_lose_message(struct mount *mount);
/* A leader may change within @length_ns, which makes an outage cost more. */
void faults_leader_changes(uint64_t length_ns);
/* Whether only a long outage is going on, during which programs may slow down. */
bool faults_are_dormant(void);

/* Whether @mount has been exposed that far at any time since @since_ns. */
static inline bool was_exposed(const struct mount *mount, enum exposure exposure, uint64_t since_ns)
{
	return mount->exposed_until_ns[exposure] > since_ns;
}

#endif
