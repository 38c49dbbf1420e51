/* SPDX-License-Identifier: MIT */
/* programs.h - the processes of each mount, which run random jobs until the faults are over. */
#ifndef CFS_CLIENTSIM_PROGRAMS_H
#define CFS_CLIENTSIM_PROGRAMS_H

#include "selftests/sim/clients/files.h"

#define DIRS 2u
#define FILES_MAX 40u

struct cfs_meta;

typedef void job_fn(struct process *p);

/* What exists before the faults begin. With shards, the second directory is on shard 1. */
struct tree {
	uint64_t dirs[DIRS];
	struct file *files[FILES_MAX];
	unsigned n_files;
};

extern struct tree tree;

void process_start(struct mount *mount, job_fn *job);
void programs_start(struct mount *mount);
/* Any process, which may have ended. */
struct process *programs_pick(void);
/* A process that has not ended, or NULL. */
const struct process *programs_running(void);

/* Whether the processes of @mount but the current one have ended. */
bool programs_have_ended(const struct mount *mount);

/* Whether the process should finish its job. */
bool is_ending(const struct process *p);
/* Pauses between two calls. Returns false if the process should finish its job. */
bool think(const struct process *p);
/* Sleeps until the next multiple of @period_ns, as other mounts do. Returns which multiple it is. */
uint64_t await_period(uint64_t period_ns);
/* Whether @err is 0. Only a fatal signal, a timeout, a lack of space or damage excuses an error. */
bool succeeded(const struct process *p, int err, const char *name);
/* Whether the current mount may have lost `nowsync` operations since then. */
bool may_lose_intents(uint64_t since_ns);

/* job_files.c */
struct file *add_file(struct process *p, uint64_t dir, enum file_kind kind, unsigned n_cells);
job_fn set_up_files, job_file, job_scan, job_strides, job_append, job_temporary, sync_files,
	check_files;
/* job_atimes.c */
job_fn job_atime, check_atimes;
/* job_attributes.c */
job_fn set_up_attributes, job_attributes, watch_attributes, check_attributes;
/* job_gateway.c */
job_fn set_up_gateway;
/* Starts the NFS clients of a gateway, or a process that competes with them. */
void start_guarded_locks(struct mount *mount);
/* The gateway is about to crash. */
void gateway_ends(void);
/* job_growth.c */
job_fn set_up_growth, job_growth;
/* job_large_files.c */
job_fn set_up_large_files, job_large_files;
/* job_watch.c */
/* Polls of one value. */
struct watch {
	uint64_t end_ns, period_ns, polled_ns;
	unsigned n_quick; /* polls that are to follow at once */
};
job_fn job_watch;
struct watch watch_begin(void);
/* Pauses before a poll. Returns false if the watch is over. */
bool watch_continues(const struct process *p, struct watch *watch);
/* job_locks.c */
job_fn set_up_locks, job_transaction;
/* job_handover.c */
job_fn job_handover;
void handover_see_commit(uint64_t ino);
/* An entry was applied unchecked, so it may have stored any file. */
void handover_miss_entry(void);
/* job_moves.c */
job_fn job_move;
/* job_names.c */
job_fn job_names, job_checkpoints, job_search, watch_name, check_names;
/* job_packing.c */
job_fn set_up_packing, job_packing;
/* job_pod.c */
job_fn set_up_pod, job_pod, check_pod;
/* job_record_locks.c */
job_fn set_up_record_locks, job_record_locks;
/* job_replace.c */
job_fn job_replace;
/* job_scratch.c */
job_fn job_scratch;
/* job_tight_quota.c */
job_fn set_up_tight_quota, job_tight_quota, lift_tight_quota;
/* Fails the seed if the shards have more bytes under that quota than it allows. */
void check_tight_quota(void);
/* job_trees.c */
job_fn job_tree;
/* job_unmount.c */
job_fn job_unmount;
/* job_volumes.c */
job_fn set_up_dirs, job_snapshot, job_quota, job_fill;
bool take_snapshot(struct process *p, uint64_t dir, uint64_t *ret_snapshot,
		   struct observation *ret_seen);
/* Makes the volume `volume` in @dir, and returns its root. */
uint64_t set_up_volume(struct process *p, uint64_t dir, uint32_t shard);
/* 0 removes the quota. */
bool set_quota(struct process *p, uint64_t dir, uint64_t bytes);
/* Whether a job has provoked this error, ENOSPC or EDQUOT, since then. */
bool was_short_of_space(int err, uint64_t since_ns);
bool has_lacked_room(uint64_t since_ns); /* in the cluster or under a quota */

#endif
