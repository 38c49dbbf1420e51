/* SPDX-License-Identifier: MIT */
/* state.h - the requests for an inode's lease, and their history. Only this folder names it. */
#ifndef CFS_CLIENT_DATA_ACQUIRE_STATE_H
#define CFS_CLIENT_DATA_ACQUIRE_STATE_H

#include "client/core/rpc.h"

struct cfs_data_turn { /* turns.c */
	uint64_t lowered_ns; /* when the readers' turn began; 0: it is not theirs */
	uint64_t until_ns; /* the end of their turn, or else of the writer's */
	uint64_t rivals_ns; /* another mount writes, too: no turns until then */
	uint32_t pause_ns; /* the length of theirs, and a pause that ends the writer's */
	bool deferred; /* the writer has used its turn while a recall waited */
};

enum cfs_data_cleanness {
	CFS_DATA_WRITABLE,
	CFS_DATA_CLOSED, /* it is in the mount's `closed` list */
	CFS_DATA_CLEAN, /* the leader may believe so: cfs_acquire_reopen() precedes the next change */
};

/* The previous daemon held the lease exclusively, for a split append. */
enum cfs_resumption { CFS_RESUME_NONE, CFS_RESUME_DUE, CFS_RESUME_RUNNING };

/* Where the data of a contended file was at the last reply. */
enum cfs_data_place { CFS_DATA_IN_OBJECTS, CFS_DATA_IN_INODE, CFS_DATA_NOWHERE };

struct cfs_data_acquire {
	enum cfs_data_cleanness cleanness : 8; /* of the exclusive lease */
	bool kept; /* closed without a lease: the server is still to be told */
	bool write_locked; /* a program has asked for a write lock on the file */

	/* A break waits longer for each attempt that it has spoiled. */
	bool opening; /* an OPEN is on its way */
	uint8_t n_filling; /* threads that fetch the content for passthrough */
	unsigned lost_grants; /* in a row, to breaks that came before the reply */
	unsigned lost_fills; /* to breaks that came before the content was complete */
	struct cfs_data_turn turn;

	/* Contention: writes go through to the server, without a lease. */
	uint64_t through_ms; /* until then; 0: not contended */
	unsigned n_through; /* such requests on their way; never together with @opening */
	enum cfs_data_place place : 8;
	bool through_plain; /* by the last reply, it has no set-id bit and no capability */
	bool has_range_leases;

	/* Takeover */
	enum cfs_resumption resumption : 8;
	bool split_recorded; /* a successor would resume it */
	uint64_t write_serial; /* of the last write that is recorded */
};

struct cfs_mount_acquire {
	pthread_mutex_t lock;
	struct cfs_closed_files {
		uint64_t *inos;
		uint32_t n;
	} closed[CFS_SHARDS_MAX];
};

#endif
