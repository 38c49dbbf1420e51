/* SPDX-License-Identifier: MIT */
/*
 * persist.h - a mount that outlives its daemon: the state in a memfd (persist_state.h), as the daemon that is there writes it, and
 * as the next one finds it. docs/internals/fast-paths.md tells the whole.
 *
 * Writing is a store or a few; nothing here blocks or asks anybody. Who takes over (takeover.c) reads it before it starts its
 * own threads. c->persist is NULL in an ordinary mount.
 */
#ifndef CFS_CLIENT_PERSIST_H
#define CFS_CLIENT_PERSIST_H

#include "base/list.h"
#include "client/core/persist_ops.h"
#include "client/core/persist_state.h"

#include <pthread.h>
#include <stdbool.h>
#include <stddef.h>

struct cfs_call;
struct cfs_client;
struct cfs_mds;
struct cfs_slot;

#define CFS_UNIQUE_RESENT	(1ull << 63)	/* the kernel sets it when it sends a request again */

struct cfs_persist {
	struct cfs_pst_head *head;
	struct cfs_pst_slot *slots;
	struct cfs_pst_fh *fhs;
	struct cfs_pst_owner *owners;
	struct cfs_pst_append *appends;
	struct cfs_pst_shards *shards;	/* mapped, but beyond the end of the memfd until that has grown */
	int memfd;
	int holder;			/* SOCK_SEQPACKET to the holder (holder.h) */
	int fuse_fd, cache_fd;		/* inherited, or -1 */
	bool takeover;			/* this process is not the one that mounted */
	bool alone;			/* atomic: the holder has gone */
	/* `claudefs upgrade`, under cfs_client.lock and told by its cond */
	enum cfs_upgrade { CFS_UPGRADE_NONE = 0, CFS_UPGRADE_ASKED, CFS_UPGRADE_REFUSED, CFS_UPGRADE_LEAVING } upgrade;
	char refused[256];
	pthread_mutex_t owners_lock;
	uint32_t n_free;
	uint32_t free_owners[CFS_PST_OWNERS];
	/* persist_writes.c, under owners_lock */
	struct cfs_list writes, splits;
	uint64_t write_serial;
	struct cfs_write_note {		/* belongs to the entry of `appends` with the same index */
		struct cfs_list link;
		uint64_t ino, off, end;
		uint64_t serial;	/* 0: it is the predecessor's, and the three above are unknown */
		bool unclaimed;		/* and its WRITE has not come again */
	} notes[CFS_PST_APPENDS];
};

/* The longest timeout of a directory entry in the kernel; 0 (no limit) unless the mount persists. */
uint32_t cfs_persist_entry_max_ms(const struct cfs_client *c);

/* a memfd with an empty state. 0 or -errno */
int cfs_persist_new(int *ret_memfd);
/* map and check it; why: one line on failure. 0, -EPROTO: not of this version, -errno */
int cfs_persist_open(int memfd, struct cfs_persist **ret_p, char *why, size_t len);
void cfs_persist_close(struct cfs_persist *p);

/* open files; unique: of the request whose answer will tell the kernel of it. NULL for p is fine in all of these */
void cfs_persist_fh_offer(struct cfs_persist *p, uint64_t id, const struct cfs_pst_fh *fh);
void cfs_persist_fh_opened(struct cfs_persist *p, uint64_t id);
void cfs_persist_fh_writer(struct cfs_persist *p, uint64_t id, uint32_t tid);
void cfs_persist_fh_del(struct cfs_persist *p, uint64_t id);
uint64_t cfs_persist_fh_id(const struct cfs_persist *p, uint32_t place);
/* Saves `pid`, `writes`, `owner` and, unless it is 0, `dir` for an offered or open file. */
void cfs_persist_annex_put(struct cfs_persist *p, uint64_t id, struct cfs_pst_annex annex);
/* At a takeover. All zeros if the previous daemon has saved none. */
struct cfs_pst_annex cfs_persist_annex(const struct cfs_persist *p, uint64_t id);

/* a POSIX lock's owner: its record, to be deleted by; 0: no room */
uint32_t cfs_persist_owner_add(struct cfs_persist *p, uint64_t owner, uint64_t fh_id);
void cfs_persist_owner_del(struct cfs_persist *p, uint32_t record);

/*
 * A write at the end of a file was placed at off, for this request of the kernel, and will be sent to the servers; it is answered
 * (NULL for p is fine). Then, if the process before noted that of a request that comes again: where.
 */
void cfs_persist_append_at(struct cfs_persist *p, uint64_t unique, uint64_t off);
void cfs_persist_append_done(struct cfs_persist *p, uint64_t unique);
bool cfs_persist_append_find(struct cfs_persist *p, uint64_t unique, uint64_t *ret_off);

/* persist_writes.c: the state of each unanswered WRITE, and the split appends in progress */
extern const struct cfs_data_takeover_ops cfs_persist_data_ops;
/* @call, a COMMIT, has taken @slot. */
void cfs_persist_commit_sending(struct cfs_persist *p, const struct cfs_call *call, const struct cfs_slot *slot);
/* The request in @slot has ended with @rc, and its reply is in @call. Call it before the slot is released. */
void cfs_persist_commit_ended(struct cfs_persist *p, const struct cfs_call *call, const struct cfs_slot *slot, int rc);
/* The WRITE is answered. @p may be NULL. */
void cfs_persist_write_done(struct cfs_persist *p, uint64_t unique);
/* In a takeover, in this order and before any request or recall is served. @resume returns false if the file is not open. */
void cfs_persist_inherit_writes(struct cfs_persist *p);
void cfs_persist_inherit_splits(struct cfs_client *c, bool (*resume)(struct cfs_client *c, uint64_t ino, uint32_t tid));
/* The cfs_pst_write_flag bits of a resent WRITE, once its COMMIT has ended. CFS_PST_PARTLY if it has no record. */
uint8_t cfs_persist_write_outcome(struct cfs_client *c, uint64_t unique);
/* Every WRITE that the kernel resends has come: the other records are of answered ones. */
void cfs_persist_drop_unclaimed(struct cfs_persist *p);

/* INIT and its answer, when it was sent; later: is this the same answer? */
void cfs_persist_init_done(struct cfs_persist *p, const void *in, size_t in_len, const void *out, size_t out_len);
/* Where the mount's device number is saved. */
uint32_t *cfs_persist_connection(const struct cfs_persist *p);

/* the session that was opened; 0 for the time in between. Slots are slots.c's */
void cfs_persist_session(const struct cfs_mds *m, uint64_t session);
void cfs_persist_leader_epoch(const struct cfs_mds *m);
/* Before the first session on a shard is opened or inherited: its slots are saved from now on. 0 or -errno */
int cfs_persist_attach(struct cfs_mds *m);
/* What the previous daemon left of a shard; session 0: nothing. */
struct cfs_pst_shard cfs_persist_saved(const struct cfs_persist *p, uint32_t shard);
uint64_t *cfs_persist_writer_dir(const struct cfs_persist *p);
/* Saves c->nonce_tail, or in a takeover restores it. */
void cfs_persist_nonce_tail(struct cfs_client *c);
/* Records a new lease time if it is longer: a successor must outlast the kernel's timeouts. */
void cfs_persist_lease(struct cfs_persist *p, uint32_t lease_ms);

#endif
