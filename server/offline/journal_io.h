/* SPDX-License-Identifier: MIT */
/*
 * journal_io.h - reads and replaces the metadata on a journal target, without a server. Calls block,
 * and return 0 or -errno with one line in `why`.
 */
#ifndef CFS_SERVER_OFFLINE_JOURNAL_IO_H
#define CFS_SERVER_OFFLINE_JOURNAL_IO_H

#include "ring/loop.h"
#include "server/raft/checkpoint.h"
#include "server/raft/raft_salvage.h"

#include <errno.h>

/* The caller sets the first four members, and zeroes the rest. */
struct cfs_journal_io {
	struct cfs_loop *loop;
	struct cfs_store *store;
	const char *address; /* of the server */
	uint32_t member; /* of an added shard; 0: shard 0 */
	struct cfs_journal *journal;
	struct cfs_raft_log *log;
	struct cfs_ckpt_manifest manifest;
	bool done;
	int rc;
	char why[512];
};

int cfs_journal_io_open(struct cfs_journal_io *io);
/* Also after a failure to open it. */
void cfs_journal_io_close(struct cfs_journal_io *io);

/* Applies the entries that @meta, which is not behind the checkpoint, lacks. */
int cfs_journal_io_replay(struct cfs_journal_io *io, struct cfs_meta *meta);
/* Builds the state in the empty directory @dir, from the checkpoint and all entries after it. */
int cfs_journal_io_load(struct cfs_journal_io *io, const char *dir, struct cfs_meta **ret_meta);
/* Makes @meta, which is open in @dir, all that the journal has. @seed has the term and the learners. */
int cfs_journal_io_seed(struct cfs_journal_io *io, const char *dir, struct cfs_meta *meta,
			struct cfs_raft_seed seed);
int cfs_journal_io_discard(struct cfs_journal_io *io);

/* ---- a damaged journal, which need not be open. The first two leave it closed and unchanged ---- */

static inline bool cfs_journal_io_means_damage(int rc)
{
	return rc == -EUCLEAN || rc == -EIO;
}

/* As cfs_journal_io_load(), up to the first entry that is missing. */
int cfs_journal_io_salvage(struct cfs_journal_io *io, const char *dir, struct cfs_meta **ret_meta);
/* As cfs_journal_io_replay(), likewise. -ESTALE: @meta is behind the checkpoint. */
int cfs_journal_io_salvage_onto(struct cfs_journal_io *io, struct cfs_meta *meta);
/* Empties it unread, and opens it. */
int cfs_journal_io_empty(struct cfs_journal_io *io);

#endif
