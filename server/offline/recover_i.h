/* SPDX-License-Identifier: MIT */
/*
 * recover_i.h - replaces a stopped server's metadata (docs/guide/recovery.md). Results are as in
 * offline.h.
 *
 *   recover_verbs.c       cluster recover, cluster rejoin and meta restore: the order of the steps
 *   recover_server.c      the configuration, state directory and targets
 *   recover_survey.c      asks the other nodes
 *   recover_generation.c  turns a state into the start of a generation, and stores it
 *   recover_damaged.c     what is left of a damaged journal
 *   recover_shard.c       what differs for an added shard
 */
#ifndef CFS_SERVER_OFFLINE_RECOVER_I_H
#define CFS_SERVER_OFFLINE_RECOVER_I_H

#include "server/offline/journal_io.h"
#include "placement/map.h"
#include "server/node/disks.h"
#include "server/offline/console.h"

#include <claudefs/wire_recover.h>
#include <limits.h>
#include <stdio.h>

#define recover_fail(r, ...) cfs_console_fail((r)->params->console, __VA_ARGS__)
#define recover_say(r, ...) cfs_console_say((r)->params->console, __VA_ARGS__)

struct cfs_recover_state {
	char dir[PATH_MAX]; /* empty: not made */
	struct cfs_meta *meta;
};

struct cfs_recover {
	const struct cfs_recover_params *params;
	const struct cfs_config *config; /* these two are those of `params` */
	uint32_t shard;
	int state_fd; /* locked; -1: not open */
	bool made_state_dir;
	struct cfs_loop *loop;
	struct cfs_disks disks;
	struct cfs_dev *devs[CFS_NODE_TARGETS_MAX]; /* these two by the index in `disks` */
	struct cfs_store *stores[CFS_NODE_TARGETS_MAX];
	const struct cfs_disk *journal_disk;
	struct cfs_journal_io journal;
	bool is_damaged; /* the journal is, or its checkpoint; then it is not open */
	struct cfs_recover_state stored, image; /* from the journal; from a backup */

	/* the newest that any disk, state or node has shown */
	struct cfs_mark mark;
	uint32_t generation, generation_before;
	struct cfs_map *map; /* that has this server */
	/* running metadata servers that have a log */
	struct cfs_recover_peer peers[CFS_RAFT_SERVERS_MAX];
	unsigned n_peers;
};

/* recover_server.c */
/* Locks the server and reads its labels. It writes to no target. */
int cfs_recover_open(struct cfs_recover *r);
/* Of the disk with that index in `disks`. Return: 0, or -errno with a line in @why. */
int cfs_recover_open_store(struct cfs_recover *r, size_t index, char *why, size_t len);
/* It also succeeds if the journal is damaged. */
int cfs_recover_open_journal(struct cfs_recover *r);
int cfs_recover_make_dir(struct cfs_recover *r, struct cfs_recover_state *state, const char *name);
void cfs_recover_note_mark(struct cfs_recover *r, uint64_t index, uint64_t time_ns,
			   uint32_t generation);
/* Names the files that have lost data, if all targets are this server's. */
int cfs_recover_report_losses(struct cfs_recover *r, struct cfs_meta *meta);
void cfs_recover_close(struct cfs_recover *r);

/* recover_survey.c */
/* Keeps @map in place of `map` if it is newer, and has this server and all groups. */
void cfs_recover_offer_map(struct cfs_recover *r, struct cfs_map *map);
/* Asks all nodes that this server knows of, and adds to `peers`. */
int cfs_recover_survey(struct cfs_recover *r);

/* recover_generation.c */
/* Whether the journal has a recovery whose server has never led. */
bool cfs_recover_is_unused(const struct cfs_recover *r);
/* Checks the state and takes its map. */
int cfs_recover_examine(struct cfs_recover *r, struct cfs_meta *meta);
int cfs_recover_begin_generation(struct cfs_recover *r, struct cfs_meta *meta);
int cfs_recover_store(struct cfs_recover *r, const struct cfs_recover_state *state);

/* recover_damaged.c */
/* Says so, with the journal's `why`, and closes the journal. */
void cfs_recover_note_damage(struct cfs_recover *r);
/* Opens `stored` from the journal. If the checkpoint is damaged, it notes that and succeeds. */
int cfs_recover_load(struct cfs_recover *r);
/* Opens `stored` with as much as the working copy and the damaged journal have, or leaves it NULL. */
int cfs_recover_salvage(struct cfs_recover *r);
/* Makes a damaged journal an open and empty one. */
int cfs_recover_empty_damaged(struct cfs_recover *r);

/* recover_shard.c */
/* Opens the shard's newest journal on this node or, if there is none, only chooses a disk. */
int cfs_recover_shard_open(struct cfs_recover *r);
/* Asks the leader of shard 0, if there is one, whether the command makes sense. */
int cfs_recover_shard_check(const struct cfs_recover *r);
int cfs_recover_shard_store(struct cfs_recover *r, const struct cfs_recover_state *state);
/* Names the added shards in a state of shard 0, which its recovery does not cover. */
void cfs_recover_name_shards(const struct cfs_recover *r, struct cfs_meta *meta);

#endif
