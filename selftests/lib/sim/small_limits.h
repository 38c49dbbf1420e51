/* SPDX-License-Identifier: MIT */
/* small_limits.h - shrinks the limits that the product declares with CFS_LIMIT(). */
#ifndef CFS_SELFTESTS_SMALL_LIMITS_H
#define CFS_SELFTESTS_SMALL_LIMITS_H

#include <stdint.h>

/*
 * Gives each limit its value for @seed, before the seed creates anything. A value depends only on
 * the seed and the limit's name, so a new limit changes no other. A quarter of the seeds shrink none.
 *
 * The variable SIM_LIMITS replaces that choice with a list such as "scrub.c:STEP=4 fair.c:MAX=1".
 * If it is empty, nothing shrinks.
 */
void cfs_limits_shrink(uint64_t seed);
void cfs_limits_restore(void);
/* Sets one limit, such as "scrub.c:STEP", for a unit test. It must exist and allow @value. */
void cfs_limit_set(const char *name, uint64_t value);
/* Prints the shrunk limits as a TAP comment, in the form of SIM_LIMITS. */
void cfs_limits_print(void);

#endif
