/* SPDX-License-Identifier: MIT */
/*
 * state.h - gates, backing files and scratch files. Only this folder names the state.
 *
 * @pass is set once, before other threads see the inode, and is read without the inode's lock.
 * cfs_backings.lock nests inside that lock, and outside a hash shard's lock.
 */
#ifndef CFS_CLIENT_DATA_PASSTHROUGH_I_H
#define CFS_CLIENT_DATA_PASSTHROUGH_I_H

#include "base/list.h"
#include "client/core/poller.h"
#include "bpf/kmod/claudefs_gate.h"

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

/*
 * While a gate is open, the lease is held in the same mode or a higher one and is not being
 * lowered, no truncation is under way, and all of its window (gate_window.h) is valid, in a cache
 * file that ends at the file's size. Whoever takes any of that away shuts the gate first. It opens again
 * when a program waits for it.
 */
struct cfs_data_gate {
	int fd;
	int32_t id; /* FUSE backing id */
	uint8_t mode; /* enum cfs_gate_mode */
	bool speculative; /* made for a new file, whose size was unknown */
	uint64_t sync; /* see CFS_GATE_SYNCED */
};

struct cfs_data_passthrough {
	struct cfs_pass *pass;
	struct cfs_data_gate *gate;
	struct cfs_backing *backing;
	/* The threads that serve a gate's events can outlive it. */
	uint8_t serving, queued; /* CFS_GATE_WANT_READ and CFS_GATE_WANT_WRITE */
	uint8_t n_fetchers; /* threads that have given up their turn to fetch a range */
	struct cfs_rangeset fetching;
};

/* All attached backing files of a mount. Under @lock unless noted. */
struct cfs_backings {
	pthread_mutex_t lock;
	struct cfs_list attached;
	unsigned n;
	uint64_t tokens_back_ms; /* when the token bucket for new files is full again */
	bool probed; /* atomic: the cache directory supports backing files */
	struct cfs_poller poller, space_poller;
	unsigned quiet_rounds; /* of the poller, without any backing file */
	unsigned n_writable; /* atomic: attached to new files */
	int clock_fd; /* a memfd under cache=cto; or -1 */
	struct cfs_synced_dir {
		uint64_t ino, until_ms;
	} synced[64]; /* a ring; see backing_synced.c */
	unsigned next_synced;
};

#endif
