/* SPDX-License-Identifier: MIT */
/*
 * space.h - fits a replica's state, checkpoints and journal on its journal target.
 *
 * Only a checkpoint releases journal segments, and deleting needs the journal. The target therefore
 * reserves space for the next checkpoint, and the state may only grow while that reservation can be
 * met on every voter. Sizes count used LMDB pages, so a deletion returns its space at once.
 */
#ifndef CFS_SERVER_REPLICA_SPACE_H
#define CFS_SERVER_REPLICA_SPACE_H

#include <stdbool.h>
#include <stdint.h>

struct cfs_replica;
struct cfs_notes;

struct cfs_replica_space {
	uint64_t sampled_ns;
	uint64_t used_bytes; /* of the state, then */
	uint64_t reserved_bytes; /* on the journal target, for its checkpoints */
	uint64_t room_bytes; /* the most that they can get there */
	uint64_t limit_bytes; /* for those, on this node's journal target */
	uint64_t unfetched_bytes; /* of a leader's checkpoint that did not fit there; 0: none */
	uint64_t needed_bytes; /* that, or the used bytes */
	uint64_t last_bytes; /* of the current checkpoint */
	uint64_t shrink_ns; /* the earliest checkpoint that is only taken to return space */
	uint64_t shrink_file_ns; /* the same for the LMDB file */
	uint64_t shrink_turn; /* in which that was last tried */
	uint64_t plain_until_ns; /* a compact checkpoint has failed */
	uint64_t applied, applied_ns; /* the state's index, and since when */
	uint64_t assumed_bytes; /* on a leader: the limit of the voters that state none */
	bool is_shrinking; /* the LMDB file */
	bool outgrown; /* the last checkpoint did not fit */
	bool journal_is_large; /* enough to be worth a checkpoint of an idle state */
	bool exhausted; /* the journal target cannot take more metadata */
	bool scarce; /* the journal target has little free space */
};

/* Renews the reservation, the state limit and the checkpoint interval. */
void cfs_replica_space_update(struct cfs_replica *r);
/* False if no smaller checkpoint could replace one of @bytes, and the others have a quorum. */
bool cfs_replica_space_takes(struct cfs_replica *r, uint64_t bytes);
/* At every Raft step: the update if it is due, and a checkpoint that returns space. */
void cfs_replica_space_poll(struct cfs_replica *r);
/* The most used bytes that this node can hold; on a leader, that every voter can. */
uint64_t cfs_replica_space_limit(const struct cfs_replica *r);
/* Whether the next checkpoint should leave out the free pages, at the cost of sharing no chunk. */
bool cfs_replica_space_wants_compact(const struct cfs_replica *r);
/* Whether a checkpoint is about to return space that writers lack. */
bool cfs_replica_space_returning(const struct cfs_replica *r);
/* Shrinks the LMDB file if that is due. True: call again in 10 ms. Not inside a call on the state. */
bool cfs_replica_space_shrink_file(struct cfs_replica *r);
/* Adds a note if the metadata cannot grow on this node. */
void cfs_replica_space_notes(const struct cfs_replica *r, struct cfs_notes *notes);

#endif
