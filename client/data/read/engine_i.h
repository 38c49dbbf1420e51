/* SPDX-License-Identifier: MIT */
/* engine_i.h - shared by engine.c (reads and events) and engine_lane.c (connections). */
#ifndef CFS_CLIENT_DATA_OBJECTS_ENGINE_I_H
#define CFS_CLIENT_DATA_OBJECTS_ENGINE_I_H

#include "client/core/client.h"
#include "client/core/usage/accounts.h"
#include "client/data/read/engine.h"
#include "client/data/objects/local.h"

#include <liburing.h>

#define CFS_ENGINE_LANES 256u

/* The part of a read that lies in one replica or fragment. */
struct cfs_piece {
	struct cfs_list link; /* while it is free */
	struct cfs_engine_read *read;
	struct cfs_transfer transfer;
	struct cfs_range_read remote;
	struct cfs_call call;
	struct cfs_local_read local;
	unsigned n_parts; /* of the local read, in the ring */
	bool failed; /* one of them */
};

/* One connection, which the server moves to a data thread. */
struct cfs_lane {
	uint32_t node;
	bool shared; /* by the shards other than 0 (core/conns.h) */
	struct cfs_node_conn nc; /* zeroed when it is closed */
	unsigned n_fds;
	int fds[CFS_RPC_FDS_MAX]; /* in the engine's epoll set */
	uint64_t active_ms; /* of the last reply, or of the first request after a pause */
	uint64_t retry_ms; /* no connection before */
};

struct cfs_engine {
	struct cfs_data_ctx *g;
	int epoll_fd, timer_fd;
	bool ticking;
	unsigned n_pieces;
	struct cfs_piece *pieces;
	struct cfs_list free;
	bool has_ring;
	struct io_uring ring;
	unsigned n_local; /* requests in the ring */
	unsigned n_lanes; /* that have ever been used */
	struct cfs_lane lanes[CFS_ENGINE_LANES];
};

static inline void cfs_engine_read_put(struct cfs_engine *e, struct cfs_engine_read *read,
				       bool good)
{
	if (!good)
		read->result = -EAGAIN;
	if (--read->pending)
		return;
	if (read->result >= 0) {
		stat_add(e->g, reads_pipelined, 1);
		cfs_payer_charge(read->payer, CFS_USAGE_READ_BYTES, read->fetched_bytes);
	}
	read->done(read, read->result);
}

static inline void cfs_piece_end(struct cfs_engine *e, struct cfs_piece *piece, bool good)
{
	cfs_list_add_head(&e->free, &piece->link);
	cfs_engine_read_put(e, piece->read, good);
}

/* engine_lane.c. An event of a lane has its index. */
/* False: there is no connection to the target's node. */
bool cfs_lane_queue(struct cfs_engine *e, struct cfs_piece *piece, uint32_t target);
void cfs_lane_flush(struct cfs_engine *e, struct cfs_lane *lane);
void cfs_lane_receive(struct cfs_engine *e, struct cfs_lane *lane);
/* Ends a lane whose server is silent, or that has long been idle. False: it is closed. */
bool cfs_lane_tick(struct cfs_engine *e, struct cfs_lane *lane);
/* Its pieces fail. */
void cfs_lane_close(struct cfs_engine *e, struct cfs_lane *lane);

#endif
