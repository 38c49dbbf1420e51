/* SPDX-License-Identifier: MIT */
/*
 * upward.h - what the session tells those above it.
 *
 * The session's thread and the calls of all threads know when something that was learnt from a server may not be true any more;
 * what was made of it (names, attributes, files' data, the kernel's caches, BPF maps) they do not know. So whoever puts a client together
 * (mount/assemble.c) gives it these functions. Each is always there. The session's thread must not wait in them, unless it says so.
 */
#ifndef CFS_CLIENT_UPWARD_H
#define CFS_CLIENT_UPWARD_H

#include <claudefs/wire.h>
#include <claudefs/wire_silence.h>
#include <stdbool.h>
#include <stdint.h>

struct cfs_call;
struct cfs_client;
struct cfs_mds;

struct cfs_upward_ops {
	/* a callback of the server, CB_BREAK or CB_ASK; body is only lent. Answered by cfs_session_answer(), from any thread */
	void (*callback)(struct cfs_mds *m, uint64_t conn_gen, const struct cfs_msg_hdr *hdr, const void *body,
			 uint32_t len);
	/* are there any that are not answered yet? */
	bool (*callbacks_pending)(struct cfs_mds *m);

	/* the session's number, state or deadline has changed; c->lock is held */
	void (*changed)(struct cfs_mds *m);
	/* its deadline has, or whether anything may be kept (cfs_client_caching()) */
	void (*deadline)(struct cfs_client *c);
	/* nothing that was learnt may be used again; lost: there are no leases either, nor what was not saved under them. May wait */
	void (*forget)(struct cfs_mds *m, bool lost);
	/* once after a heartbeat, in a job: give back what nobody uses any more */
	void (*chores)(struct cfs_mds *m);

	/* before a request to the leader: wait for the intents that it must not overtake. 0, or as cfs_call() */
	int (*order)(struct cfs_client *c, const struct cfs_call *call);
	/* before RECLAIM: every delegation ends. Are all intents durable, or lost? */
	bool (*drained)(struct cfs_mds *m);

	/* fn for each lease on a file that is held. And: a new leader has not granted one again, or less of it (mode); may wait */
	void (*leases)(struct cfs_mds *m, void (*fn)(void *arg, const struct cfs_lease_item *item), void *arg);
	void (*refused)(struct cfs_client *c, uint64_t ino, unsigned mode);

	/*
	 * LEASE_RETURN is about to be sent: from now on nothing is kept, as it may stand under a lease that ends before we hear of it.
	 * And: it was answered, or nobody knows: forget what stood under those leases.
	 */
	void (*returning)(struct cfs_client *c, const struct cfs_call *call);
	void (*returned)(struct cfs_client *c, const struct cfs_call *call);
	/* COMMIT was answered: sizes and times changed at the server */
	void (*committed)(struct cfs_client *c, const struct cfs_call *call);

	/*
	 * True if the request that this thread serves must fail with EIO, because its caller's lock on its open files or, if it has
	 * none, on ino was revoked. On a thread without a request: if any lock on ino was revoked. Takes only a leaf lock.
	 */
	bool (*fenced)(struct cfs_client *c, uint64_t ino);
	/* The same for an fcntl(2) lock of the calling process on any file. It scans all locks. */
	bool (*lost_locks)(struct cfs_client *c);
	/* The same for a mutation, if a revoked lock may protect what it changes. @names follow @fixed. */
	bool (*forbids)(struct cfs_client *c, uint16_t opcode, const void *fixed,
			const struct iovec *names);

	/* A silent session resumes (wire_silence.h). These may wait, but not for a server. */
	void (*locks_revoked)(struct cfs_client *c, const uint64_t *inos, unsigned n);
	void (*orphans_kept)(struct cfs_client *c, const uint64_t *inos, unsigned n);
	void (*entries_revoked)(struct cfs_mds *m);
	void (*files_revoked)(struct cfs_client *c, const uint64_t *inos, unsigned n);
	/* After the chores: up to CFS_CLEAN_REPORT_MAX files that the next heartbeat calls clean. */
	struct cfs_clean_report (*clean_files)(struct cfs_mds *m, cfs_le64 *ret_inos);
};

#endif
