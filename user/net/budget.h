/* SPDX-License-Identifier: MIT */
/*
 * budget.h - how many connections the process may have, in all its TCP nets together.
 *
 * The limit follows RLIMIT_NOFILE and the memory. Each class of connection may fill only a part of
 * it, which leaves a reserve for the classes above. Any thread.
 */
#ifndef CFS_NET_BUDGET_H
#define CFS_NET_BUDGET_H

#include <stdbool.h>
#include <stdint.h>

/* The values are sixteenths of the limit. */
enum cfs_conn_class {
	CFS_CLASS_SPARE = 6, /* a client can do without; beyond this, idle ones are reclaimed */
	CFS_CLASS_MOUNT = 12, /* a client without a session */
	CFS_CLASS_SESSION = 14,
	CFS_CLASS_ADMIN = 15,
	CFS_CLASS_PEER = 16,
};

struct cfs_conn_budget {
	uint32_t open, limit;
	uint32_t mount_limit; /* from here on, new mounts are refused */
	bool refusing; /* a needed connection was refused in the last 10 s, or a mount would be */
	bool memory_bound; /* otherwise RLIMIT_NOFILE sets the limit */
};

struct cfs_conn_resources {
	uint64_t descriptors, memory_bytes;
	unsigned descriptors_each;
};

uint32_t cfs_conn_limit_for(struct cfs_conn_resources resources);
/* Derives the limit again; RLIMIT_NOFILE may change while the process runs. */
void cfs_conn_budget_refresh(void);
/* From now on, each connection may need this many descriptors. */
void cfs_conn_budget_expect_descriptors(unsigned each);
void cfs_conn_budget_count(int change);

/* How many more connections of @rank fit; negative if there are too many. */
int64_t cfs_conn_budget_left(enum cfs_conn_class rank);
/* For a connection that is counted already. Notes a refusal. */
bool cfs_conn_budget_admits(enum cfs_conn_class rank);
void cfs_conn_budget_note_refusal(void);
/* All zero in a process without a TCP net. */
struct cfs_conn_budget cfs_conn_budget(void);

#endif
