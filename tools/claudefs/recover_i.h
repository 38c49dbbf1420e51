/* SPDX-License-Identifier: MIT */
/*
 * recover_i.h - the commands that replace a stopped server's metadata (docs/guide/recovery.md). Functions
 * return exit codes, after a message.
 *
 *   recover_verbs.c       cluster recover, cluster rejoin and meta restore: the order of the steps
 *   recover_server.c      the configuration, state directory and targets
 *   recover_survey.c      asks the other nodes
 *   recover_generation.c  turns a state into the start of a generation, and stores it
 *   recover_shard.c       what differs for an added shard
 */
#ifndef CFS_TOOLS_RECOVER_I_H
#define CFS_TOOLS_RECOVER_I_H

#include "cmd.h"
#include "journal_io.h"
#include "placement/map.h"
#include "recover.h"
#include "server/config/config.h"
#include "server/node/disks.h"

#include <claudefs/wire_recover.h>
#include <limits.h>

#define recover_fail(r, ...) cmd_fail(CMD_FAIL, (r)->verb, __VA_ARGS__)

struct recover_state {
	char dir[PATH_MAX]; /* empty: not made */
	struct cfs_meta *meta;
};

struct recover_peer {
	char addr[CFS_ADDR_BYTES];
	uint64_t id, last_term, last_index;
	bool has_leader, leads, rejoining, can_be_fenced;
};

struct recover {
	const char *verb;
	const struct recover_options *options;
	uint32_t shard;
	struct cfs_config config;
	int state_fd; /* locked; -1: not open */
	bool made_state_dir;
	struct cfs_loop *loop;
	struct cfs_disks disks;
	struct cfs_dev *devs[CFS_NODE_TARGETS_MAX]; /* these two by the index in `disks` */
	struct cfs_store *stores[CFS_NODE_TARGETS_MAX];
	const struct cfs_disk *journal_disk;
	struct journal_io journal;
	struct recover_state stored, image; /* from the journal; from a backup */

	/* the newest that any disk, state or node has shown */
	struct cfs_mark mark;
	uint32_t generation, generation_before;
	struct cfs_map *map; /* that has this server */
	/* running metadata servers that have a log */
	struct recover_peer peers[CFS_RAFT_SERVERS_MAX];
	unsigned n_peers;
};

/* recover_server.c */
/* Locks the server and reads its labels. It writes to no target. */
int recover_open(struct recover *r);
/* Of the disk with that index in `disks`. Return: 0, or -errno with a line in @why. */
int recover_open_store(struct recover *r, size_t index, char *why, size_t len);
int recover_open_journal(struct recover *r);
int recover_make_dir(struct recover *r, struct recover_state *state, const char *name);
void recover_note_mark(struct recover *r, uint64_t index, uint64_t time_ns, uint32_t generation);
/* Names the files that have lost data, if all targets are this server's. */
int recover_report_losses(struct recover *r, struct cfs_meta *meta);
void recover_close(struct recover *r);

/* recover_survey.c */
/* Keeps @map in place of `map` if it is newer, and has this server and all groups. */
void recover_offer_map(struct recover *r, struct cfs_map *map);
/* Asks all nodes that this server knows of, and adds to `peers`. */
int recover_survey(struct recover *r);

/* recover_generation.c */
/* Whether the journal has a recovery whose server has never led. */
bool recover_is_unused(const struct recover *r);
/* Checks the state and takes its map. */
int recover_examine(struct recover *r, struct cfs_meta *meta);
int recover_begin_generation(struct recover *r, struct cfs_meta *meta);
int recover_store(struct recover *r, const struct recover_state *state);

/* recover_shard.c */
/* Opens the shard's newest journal on this node or, if there is none, only chooses a disk. */
int recover_shard_open(struct recover *r);
/* Asks the leader of shard 0, if there is one, whether the command makes sense. */
int recover_shard_check(const struct recover *r);
int recover_shard_store(struct recover *r, const struct recover_state *state);
/* Names the added shards in a state of shard 0, which its recovery does not cover. */
void recover_name_shards(struct cfs_meta *meta);

#endif
