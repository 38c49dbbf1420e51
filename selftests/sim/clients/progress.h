/* SPDX-License-Identifier: MIT */
/* progress.h - one mount's trouble must not stop the others in the directories that they share. */
#ifndef CFS_CLIENTSIM_PROGRESS_H
#define CFS_CLIENTSIM_PROGRESS_H

#include "selftests/sim/clients/calls.h"

/* Fails the seed if the request that has just ended took longer than its mount's faults explain. */
void progress_check_request(const struct process *p);

#endif
