/* SPDX-License-Identifier: MIT */
/*
 * doubts.h - a fault that leaves a client in doubt whether its mutation was applied.
 *
 * It begins when a server appends the mutation to its journal, and takes away the leader or the
 * connection. When the client hears of that, an outage and an eviction may prevent its retry.
 */
#ifndef CFS_CLIENTSIM_DOUBTS_H
#define CFS_CLIENTSIM_DOUBTS_H

#include "selftests/sim/clients/mount.h"

/* The fault hits whichever mount has a mutation in time. */
void doubts_inject(struct mount *mount);
/* A server has refused a request of @mount for now, or a connection has broken. */
void doubts_see_bad_news(struct mount *mount);

#endif
