/* SPDX-License-Identifier: MIT */
/*
 * warmup.h - serves the `claudefs warmup` of releases up to 0.3, with a thread for each control
 * connection. Later commands use CFS_IOC_WARM.
 *
 * The mount first sends {"limit_bytes", "limit_files", "persistent"}. It then answers each line
 * "INODE OFFSET END" with {"errno", "fetched_bytes"}.
 * Only the control thread adds connections.
 */
#ifndef CFS_CLIENT_WARMUP_H
#define CFS_CLIENT_WARMUP_H

#include <pthread.h>
#include <stdbool.h>

#define CFS_WARMUP_CONNECTIONS 64u

struct cfs_client;

/* Zero-initialised: no connection. */
struct cfs_warmup {
	struct cfs_warmup_conn {
		struct cfs_client *c;
		int fd;
		bool used;
		pthread_t thread;
	} conns[CFS_WARMUP_CONNECTIONS];
};

/* Takes @fd on success. 0; -EBUSY if there are too many connections; or -errno. */
int cfs_warmup_add(struct cfs_warmup *w, struct cfs_client *c, int fd);
/* Ends all connections, after the control thread has ended. */
void cfs_warmup_stop(struct cfs_warmup *w);

#endif
