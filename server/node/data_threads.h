/* SPDX-License-Identifier: MIT */
/* data_threads.h - the threads of data reactors and added shards, each with a ring and a net. */
#ifndef CFS_SERVER_DATA_THREADS_H
#define CFS_SERVER_DATA_THREADS_H

#include "server/target/service.h"

struct cfs_data_threads;
struct cfs_sched;

struct cfs_data_threads_params {
	int count; /* -1: one for each target or four cores, but fewer than the cores; at least one */
	bool stays[CFS_NODE_TARGETS_MAX]; /* with the caller: the journal's target, and unusable ones */
	struct cfs_node_target *journal; /* or NULL; its `readers` is set */
	struct cfs_link_opts link;
	struct cfs_sched *sched;
	/*
	 * Open on the caller's ring. Those that move are reopened. At its end, a thread closes all
	 * of the CFS_NODE_TARGETS_MAX entries that name it.
	 */
	struct cfs_node_target *targets;
	const uint32_t *dev_flags;
	unsigned n_targets;
};

/* Return: 0, or -errno with one line. *ret_threads must be stopped in either case. */
int cfs_data_threads_start(const struct cfs_data_threads_params *p,
			   struct cfs_data_threads **ret_threads, char *errbuf, size_t errlen);
/* Returns how many there are. */
unsigned cfs_data_threads_seams(const struct cfs_data_threads *threads,
				const struct cfs_reactor_seams **ret_seams);
/* Of the reactor with this number, from 1. */
struct cfs_loop *cfs_data_threads_loop(const struct cfs_data_threads *threads, unsigned number);
/* As `shard_thread` in struct cfs_node_params. */
int cfs_data_threads_shard(struct cfs_data_threads *threads, uint32_t shard,
			   struct cfs_reactor_seams *ret);
/* After the node has been destroyed. Accepts NULL. */
void cfs_data_threads_stop(struct cfs_data_threads *threads);

#endif
