/* SPDX-License-Identifier: MIT */
/*
 * meta_i.h - the verbs of `claudefs meta` that ask a running cluster.
 *
 *   shards.c     finds the shards' leaders, and runs a job for each on threads
 *   download.c   reads a leader's image
 *   backup.c     meta backup
 *   lost.c       meta lost: its steps and its output
 *   targets.c    probes and lists the targets for it
 *
 * Unless stated otherwise, a function returns an exit code, after a message.
 */
#ifndef CFS_TOOLS_META_I_H
#define CFS_TOOLS_META_I_H

#include "crypt/frames.h"
#include "tools/claudefs/admin_call.h"
#include "tools/claudefs/cmd.h"
#include "tools/claudefs/cmd_offline.h"

#include <claudefs/wire_recover.h>
#include <pthread.h>

#define META_LOST "meta lost"

int meta_backup(const char *server, const char *path);
int meta_lost(const char *server, const char *config, bool json, bool null);

/* ---- shards.c ---- */

struct meta_shards {
	const char *verb;
	const char *server; /* as the user has named it */
	const struct cfs_console *console;
	uint64_t all; /* a bit for each shard */
	char leaders[CFS_SHARDS_MAX][CFS_ADDR_BYTES]; /* empty: it has none */
	uint64_t largest_bytes; /* of their states; 0 if there is only shard 0 */
	bool encrypted; /* the image of shard 0 is */
};

/* Asks the leader of shard 0 for the added shards. */
int meta_find_shards(struct meta_shards *shards);
int meta_fail_shard(const struct meta_shards *shards, uint32_t shard);
/* Calls @job with each number below @count, starting them in order, on up to @threads threads. */
void meta_parallel(uint32_t count, unsigned threads, void (*job)(void *arg, uint32_t number),
		   void *arg);

/* ---- download.c ---- */

struct meta_download {
	struct cfs_backup_source source; /* Its last read waits for the leader's verification. */
	const struct meta_shards *shards;
	char addr[CFS_ADDR_BYTES];
	char key[CFS_KEY_ID_CHARS + 1]; /* the id of the one that encrypts the image, or empty */
	uint32_t token, generation;
	bool is_direct; /* The link leads to the node that has the image of an added shard. */
	bool retained; /* The leader keeps the image's objects, and expects a commit. */

	/* A thread keeps the image open, however long its reader stalls. */
	pthread_t keeper;
	pthread_mutex_t lock; /* of all that follows */
	pthread_cond_t ended;
	bool is_open;
	struct cmd_link link;
	int status; /* of the first request that has failed */
	char refusal[256];
};

/* After success, call meta_download_close(). */
int meta_download_open(struct meta_download *d, const struct meta_shards *shards, uint32_t shard,
		       bool for_lost);
/* Makes the image the cluster's latest backup, once it is safely stored. */
int meta_download_commit(struct meta_download *d);
void meta_download_close(struct meta_download *d);

/* ---- targets.c. These print no error, and return 0 or -errno ---- */

/* The targets of one map, with one connection to each node. Any thread may use them. */
struct meta_targets;

/* Takes the map. NULL if out of memory. */
struct meta_targets *meta_targets_new(struct cfs_map *map);
/* Accepts NULL. */
void meta_targets_free(struct meta_targets *targets);
const struct cfs_map *meta_targets_map(const struct meta_targets *targets);
/*
 * Screens the shard: the objects that their holders do not confirm become suspects. Those that are
 * @failing, by their indexes, are not asked.
 */
int meta_targets_probe(struct meta_targets *targets, const bool *failing,
		       struct cfs_lost_files *files);
/* Passes each readable replica to @found. An error of that is not told from the target's. */
int meta_targets_list(const struct meta_targets *targets, uint32_t index,
		      int (*found)(void *arg, const struct cfs_oid *stored), void *arg);

#endif
