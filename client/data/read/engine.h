/* SPDX-License-Identifier: MIT */
/*
 * engine.h - many direct reads (direct.h) in flight from one thread: pipelined on its own connections,
 * and through io_uring for replicas on this machine.
 *
 * The engine makes one attempt. Its owner repeats a read that fails on the ordinary path, which knows
 * how to fail over, wait and report. One thread at a time.
 */
#ifndef CFS_CLIENT_DATA_OBJECTS_ENGINE_H
#define CFS_CLIENT_DATA_OBJECTS_ENGINE_H

#include "client/core/usage/payer.h"

#include <stdbool.h>
#include <stdint.h>

struct cfs_client;
struct cfs_data;
struct cfs_engine;

/* The owner's memory until done(). */
struct cfs_engine_read {
	void *buf;
	uint64_t size, off;
	struct cfs_payer payer;
	/* With the bytes read, or -EAGAIN: repeat it. Runs in any call below, and must make none. */
	void (*done)(struct cfs_engine_read *read, int64_t result);
	/* private */
	unsigned pending;
	int64_t result;
	uint64_t fetched_bytes;
};

/* @depth: the most reads in flight. @wake_fd: makes the engine's descriptor readable too. */
int cfs_engine_create(struct cfs_client *c, unsigned depth, int wake_fd, struct cfs_engine **ret);
/* Reads in flight end first, within the time that the device or the link takes to fail. Accepts NULL. */
void cfs_engine_destroy(struct cfs_engine *e);

/* Queues a read of @d. The first for a server connects to it, for a second at most. */
void cfs_engine_read(struct cfs_engine *e, struct cfs_data *d, struct cfs_engine_read *read);
/* Sends what is queued. */
void cfs_engine_flush(struct cfs_engine *e);
/* Flushes, waits up to @timeout_ms (-1: no limit) for an event, and handles all. True: @wake_fd is readable. */
bool cfs_engine_poll(struct cfs_engine *e, int timeout_ms);
/* Readable when cfs_engine_poll() has something to do. */
int cfs_engine_fd(const struct cfs_engine *e);

#endif
