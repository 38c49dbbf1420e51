/* SPDX-License-Identifier: MIT */
/*
 * pipeline.h - many requests to targets on one connection. Requests without a payload leave in one
 * system call, as far as the server's credits allow, and replies land in their callers' buffers in any
 * order. Flights (rpc.h) drive it by blocking, and the data path's engine from an event loop.
 */
#ifndef CFS_CLIENT_CORE_PIPELINE_H
#define CFS_CLIENT_CORE_PIPELINE_H

#include "base/list.h"

#include <stdbool.h>
#include <stdint.h>

struct cfs_call;
struct cfs_node_conn;

/* The owner's memory until done(), as is the call. */
struct cfs_transfer {
	struct cfs_call *call;
	uint64_t session; /* on the shard of the object's owner */
	uint64_t map_epoch;
	/* With the server's status, or -errno. It must not use the connection. */
	void (*done)(struct cfs_transfer *transfer, int rc);
	void *owner;
	/* private */
	struct cfs_list link;
	uint64_t tag;
};

void cfs_pipeline_queue(struct cfs_node_conn *nc, struct cfs_transfer *transfer);

/* After -errno from one of the next two, other than -EAGAIN, the caller ends the pipeline. */
int cfs_pipeline_send(struct cfs_node_conn *nc, uint64_t deadline_ns);
/*
 * Takes one message. Return: whether it completed a transfer. Without @wait: -EAGAIN if none has
 * begun to arrive.
 */
int cfs_pipeline_receive(struct cfs_node_conn *nc, bool wait, uint64_t deadline_ns);

/* Closes the connection, and then fails its transfers with @rc. */
void cfs_pipeline_end(struct cfs_node_conn *nc, int rc);

#endif
