/* SPDX-License-Identifier: MIT */
/*
 * pipeline.h - many requests to targets on one connection. Requests without a payload leave in one
 * system call, as far as the server's credits allow, and replies land in their callers' buffers in any
 * order. The data path's engine drives it from an event loop. Threads that block share mux.h instead,
 * which uses the same transfers.
 */
#ifndef CFS_CLIENT_CORE_PIPELINE_H
#define CFS_CLIENT_CORE_PIPELINE_H

#include "base/list.h"

#include <stdbool.h>
#include <stdint.h>

struct cfs_call;
struct cfs_msg_hdr;
struct cfs_node_conn;
struct cfs_rpc_conn;
struct cfs_rpc_reply;
struct cfs_slot;

/* The owner's memory until done(), as is the call. */
struct cfs_transfer {
	struct cfs_call *call;
	uint64_t session; /* on the shard of the object's owner */
	uint64_t map_epoch;
	const struct cfs_slot *slot; /* of a mutation, or NULL */
	uint32_t user; /* for the leader's fair shares: the caller's uid plus one, or 0 */
	/* With the server's status, or -errno. It must not use the connection. */
	void (*done)(struct cfs_transfer *transfer, int rc);
	void *owner;
	/* private */
	struct cfs_list link;
	uint64_t tag;
};

/* False: it exceeds the limits of a message. */
bool cfs_transfer_fits(const struct cfs_transfer *transfer);
/* Sends transfers that fit and have a tag. An error has broken the connection. */
int cfs_transfers_send(struct cfs_rpc_conn *conn, struct cfs_transfer *const *transfers, unsigned n,
		       uint64_t deadline_ns);
/* The transfer in @sent that this message answers, or NULL. */
struct cfs_transfer *cfs_transfer_find(const struct cfs_list *sent, const struct cfs_msg_hdr *hdr);
/* Directs the rest of @reply to the call's buffers. */
void cfs_transfer_place(const struct cfs_transfer *transfer, struct cfs_rpc_reply *reply);

/* The transfer must fit. */
void cfs_pipeline_queue(struct cfs_node_conn *nc, struct cfs_transfer *transfer);

/* After -errno from one of the next two, other than -EAGAIN, the caller ends the pipeline. */
int cfs_pipeline_send(struct cfs_node_conn *nc, uint64_t deadline_ns);
/* Takes one message. Return: whether it completed a transfer; -EAGAIN if none has begun to arrive. */
int cfs_pipeline_receive(struct cfs_node_conn *nc, uint64_t deadline_ns);

/* Closes the connection, and then fails its transfers with @rc. */
void cfs_pipeline_end(struct cfs_node_conn *nc, int rc);

#endif
