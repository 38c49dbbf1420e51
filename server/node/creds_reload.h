/* SPDX-License-Identifier: MIT */
/*
 * creds_reload.h - reloads the server's TLS credentials on a thread of its own, because their file
 * system can hang. There is at most one such thread. Only the main thread calls these functions.
 */
#ifndef CFS_NODE_CREDS_RELOAD_H
#define CFS_NODE_CREDS_RELOAD_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>

struct cfs_creds;

/* Starts zeroed, apart from the first two members. */
struct cfs_creds_reload {
	struct cfs_creds *creds;
	const char *dir;
	atomic_uint requests; /* that no finished reading has served */
	bool has_thread; /* that is not joined yet */
	pthread_t thread;
};

/* Logs the result later. If a reading is under way, another one follows it. */
void cfs_creds_reload_request(struct cfs_creds_reload *reload);
/* Waits for 1 s at most. If it returns false, the thread still uses `creds` and `dir`. */
bool cfs_creds_reload_end(struct cfs_creds_reload *reload);

#endif
