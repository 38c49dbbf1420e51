/* SPDX-License-Identifier: MIT */
/*
 * drain.h - control connections that wait for dirty data to be stored. Each gets one document:
 *
 *   {"stored": BOOL, "dirty": N, "lost": N, "saved": N,
 *    "files": [{"path", "bytes", "lost", "error"}]}
 *
 * "stored" is false if write-back was given up. "saved" counts the files of which the recovery
 * directory has data.
 * "files" lists the first 20 dirty files and the
 * first 20 with an unreported loss. The control thread owns the state, then the main thread.
 */
#ifndef CFS_CLIENT_DRAIN_H
#define CFS_CLIENT_DRAIN_H

#include <jansson.h>
#include <pthread.h>
#include <stdbool.h>

#define CFS_DRAIN_WAITERS_MAX 16u

struct cfs_client;

enum cfs_drain_event {
	CFS_DRAIN_NONE,
	CFS_DRAIN_WRITEBACK, /* what is dirty now is stored, or write-back has stalled */
	CFS_DRAIN_EXIT, /* the mount has ended */
};

/* Starts as zeros. */
struct cfs_drain {
	struct cfs_drain_waiter {
		enum cfs_drain_event event;
		struct cfs_client *c;
		int fd;
		pthread_t thread; /* for CFS_DRAIN_WRITEBACK */
	} waiters[CFS_DRAIN_WAITERS_MAX];
};

/* The document as of now, without "stored". The caller owns it. */
json_t *cfs_drain_report(struct cfs_client *c);

/* Adds to @report what cfs_data_stop() has saved since. */
void cfs_drain_note_stop(struct cfs_client *c, json_t *report);

/* Takes the connection @fd and answers it at @event. Return: 0, or -errno and @fd is not taken. */
int cfs_drain_add(struct cfs_drain *drain, struct cfs_client *c, int fd,
		  enum cfs_drain_event event);

/* Waits for the CFS_DRAIN_WRITEBACK threads. Call it before the data path stops. */
void cfs_drain_join(struct cfs_drain *drain);

/* Answers the CFS_DRAIN_EXIT connections, adding "cachedir". Takes @report. */
void cfs_drain_exit(struct cfs_drain *drain, json_t *report, bool stored, const char *cachedir);

#endif
