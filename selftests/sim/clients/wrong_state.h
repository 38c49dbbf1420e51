/* SPDX-License-Identifier: MIT */
/* wrong_state.h - a lasting wrong bit in any record of a member's state. It excuses no wrong result. */
#ifndef CFS_CLIENTSIM_WRONG_STATE_H
#define CFS_CLIENTSIM_WRONG_STATE_H

#include "server/meta/meta.h"

/* Schedules these faults, which end with the others. */
void wrong_state_start(void);
/* Whether @meta has such a bit. Checkers must not read it, or they would find the bit first. */
bool wrong_state_is(const struct cfs_meta *meta);
/* The member of @meta has stopped. */
void wrong_state_forget(const struct cfs_meta *meta);

#endif
