/* SPDX-License-Identifier: MIT */
/*
 * gray.h - parts that half work.
 *
 *   gray_faults.c  the kinds of fault, and how health must name each
 *   gray.c         the course of a seed, and its checks
 */
#ifndef CFS_SELFTESTS_FLEET_GRAY_H
#define CFS_SELFTESTS_FLEET_GRAY_H

#include "fleet.h"

enum gray_kind {
	GRAY_HUNG_WRITES,
	GRAY_HUNG_DISK,
	GRAY_SLOW_DISK,
	GRAY_SLOW_PORT,
	GRAY_LOSSY_PORT,
	GRAY_NO_LARGE,
	GRAY_ONE_WAY, /* the node accepts no connection */
	GRAY_CUT_LINK, /* between it and `other` */
	GRAY_CLOCK,
	GRAY_KINDS
};

struct gray_fault {
	enum gray_kind kind;
	struct server *server, *other;
	unsigned disk;
	uint32_t loss_ppm;
	int64_t step_ns;
};

/* gray_faults.c */
extern const char *const gray_names[GRAY_KINDS];
struct gray_fault gray_choose(void);
void gray_set(const struct gray_fault *f, bool on);
/* Whether the leader's report has a line on it, and on no part that works. */
bool gray_is_named(const struct gray_fault *f);
/* Whether it has a line on any part that half works. */
bool gray_has_alarm(void);
/* Its first problem and warning. */
const char *gray_report(void);
/* Whether it impairs this target, for data and for a journal. */
bool gray_impairs(const struct gray_fault *f, uint32_t target);

/* gray.c: @nodes 0: the seed chooses */
void scenario_gray(uint64_t seed, unsigned nodes);
const char *gray_summary(void);

#endif
