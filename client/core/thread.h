/* SPDX-License-Identifier: MIT */
/*
 * thread.h - what belongs to one calling thread: its buffers, the request that it serves; and the sections in which
 * threads tell the kernel something that it may keep.
 */
#ifndef CFS_CLIENT_THREAD_H
#define CFS_CLIENT_THREAD_H

#include "base/list.h"
#include "client/core/slots.h"
#include "client/core/stall.h"

#include <linux/fuse.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CFS_NODES_MAX	1280u	/* addresses, ever: 1,024 nodes, and aliases and former nodes */
#define CFS_SILENT_MS		2000u	/* a signal ends what had no answer for so long */
#define CFS_SLOTS_HELD		8u		/* for one request of the kernel; with more, the oldest are let go */
#define CFS_BUSY_LATER		8u		/* directories and inodes that one operation changes */

struct cfs_chan;
struct cfs_client;
struct cfs_fh;
struct cfs_link_entry;
struct cfs_mds;
struct cfs_rpc_conn;

#define CFS_CONN_DATA_MIN_BYTES	(64u << 10)	/* writes of so much use a data connection, as all reads do */
enum cfs_conn_kind {
	CFS_CONN_CONTROL,		/* metadata and small writes */
	CFS_CONN_DATA,			/* reads and large writes; CFS_HELLO_DATA */
	CFS_CONN_SHARD,			/* metadata of a shard other than 0 */
};

struct cfs_node_conn {
	struct cfs_rpc_conn *conn;	/* NULL: it is closed */
	struct cfs_link_entry *entry;
	struct cfs_client *c;
	uint32_t node;
	enum cfs_conn_kind kind;
	uint64_t session;		/* said in its HELLO */
	uint64_t gen;			/* cfs_mds.conn_gen when it was made */
	uint64_t id;			/* no other connection of this client has or had it; 0: there is none */
	uint32_t credits;
	/* pipeline.h */
	uint32_t in_flight, n_sent;	/* transfers in both lists; in `sent` */
	struct cfs_list queued, sent;
	uint64_t last_tag;
};

/* what belongs to one calling thread; found by cfs_thread_self(), freed when the thread ends */
struct cfs_thread {
	struct cfs_list link;		/* cfs_client.threads */
	struct cfs_client *c;
	uint64_t section;		/* atomic: odd while inside a reply section */
	uint64_t making;		/* atomic: odd while a file is being created that will be open */
	uint32_t making_shard;		/* atomic: of that file */
	uint64_t tag;
	int intr_fd;			/* eventfd: a request was interrupted, maybe this one; mux.c wakes by it too */
	void *req;			/* fuse_req_t being served, or NULL */
	bool cancellable;		/* it is a call of the library with a token */
	const void *in;			/* its bytes as they came from the kernel */
	size_t in_len;
	uint64_t took_ns;		/* when it was taken (transport/serving.h); 0: it is counted */
	unsigned place;			/* in cfs_client.serving; from CFS_BPF_SERVING_MAX on: none */
	struct cfs_chan *chan;		/* where its reply goes */
	void *buf;			/* CFS_BODY_MAX bytes for replies, made at first use */
	void *io_buf;			/* CFS_IO_MAX bytes, 4096-aligned, for READ */
	bool answered;			/* the request being served is */
	unsigned n_held;		/* slots that are kept until it is, as it may come again (persist.h) */
	struct cfs_slot held[CFS_SLOTS_HELD];
	unsigned n_busy;		/* cfs_busy_end_later() */
	unsigned n_completed;		/* the first of those: cfs_busy_completed() */
	uint64_t busy[CFS_BUSY_LATER];
	/* interrupt.c: numbers of requests; atomic */
	uint64_t serves;		/* the present one, also when it is answered; 0: none */
	uint64_t interrupted;		/* the last one that was */
	uint64_t interrupted_ns;	/* when */
	uint64_t abandoned;		/* the last one whose caller is not waited for any longer */
	bool heeds_signals;		/* cfs_interrupt_heed() */
	bool sent_change;		/* the request being served may have changed something */
	struct cfs_call_stall stall;
	/* While it fetches a file's data: whether a recall waits for that. Otherwise NULL. */
	bool (*holds_up_recall)(struct cfs_client *c, uint64_t ino);
	uint64_t fetched_ino;
	/* standin.c */
	uint32_t pid;			/* atomic: who waits for the request */
	bool fills_pages;		/* atomic: the request is a READ for the page cache */
	bool writes_pages;		/* atomic: it is the write-back of a mapping, which is nobody's call */
	uint64_t seen;			/* the stand-in's: `serves` when it last looked */
	uint64_t heard_ns;		/* atomic: when a call of this thread was last answered */
	uint32_t standin;		/* atomic: may somebody else answer the request? */
	bool forsaken;			/* somebody else has */
	struct fuse_in_header head;	/* of the request, while its bytes may be gone */
	unsigned n_fhs;			/* cfs_op_use() */
	struct cfs_fh *fhs[2];
	void *ring_buf;			/* the same in the entry of a ring that is being served, or NULL */
	struct cfs_node_conn own;	/* cfs_node_conn() */
};
#define CFS_IO_MAX (1u << 20)
/* cfs_thread.standin */
enum {
	CFS_STANDIN_NOT = 0,
	CFS_STANDIN_MAY,		/* if nobody can wait for the thread any longer */
	CFS_STANDIN_BUSY,		/* it is at it: the thread waits until it has ended */
	CFS_STANDIN_GIVEN,		/* answered */
};

/* steadily.c: stand in for a thread, if it may be; and go: has it been answered? */
bool cfs_place_take(struct cfs_thread *t);
void cfs_place_leave(struct cfs_thread *t, bool answered);

/* the kernel's request that this thread serves and has not answered yet, as it was first numbered; 0: none */
uint64_t cfs_thread_unique(const struct cfs_thread *t);
/* it is answered, or given up: what was kept for its coming again is not needed any more */
void cfs_thread_answered(struct cfs_thread *t);
/* 0 or -EAGAIN */
int cfs_threads_init(struct cfs_client *c);
/* never fails after start-up: a thread that cannot have its few kilobytes aborts */
struct cfs_thread *cfs_thread_self(struct cfs_client *c);
void *cfs_thread_buf(struct cfs_thread *t);
void *cfs_thread_io_buf(struct cfs_thread *t);
/* free what the calling thread has; at the end of a thread this happens by itself */
void cfs_thread_drop(struct cfs_client *c);
/*
 * Lends state to a thread that the client does not own, until cfs_thread_detach() takes it back.
 * @t is a detached state, or NULL for a new one. On failure (-ENOMEM, -EMFILE) it is freed.
 */
int cfs_thread_attach(struct cfs_client *c, struct cfs_thread *t);
struct cfs_thread *cfs_thread_detach(struct cfs_client *c);
void cfs_thread_free(struct cfs_thread *t);

/*
 * Reply sections. A worker that hands the kernel something to keep does the last check and the reply between begin and
 * end; who handles a break notes it and then calls the barrier: after it no reply that did not see the note is still on
 * its way to the kernel. Nothing in a section may block, nor what follows a section that answered: where the answer went back by
 * a ring, the kernel may have given this thread its next request already.
 */
void cfs_reply_begin(struct cfs_client *c);
void cfs_reply_end(struct cfs_client *c);
void cfs_reply_barrier(struct cfs_client *c);

/*
 * Creating a file: the server counts it as open from its reply on, we from a little later. A break that comes in between is
 * answered as if the file were open; settle() waits until every creation that was under way has ended, either way.
 */
void cfs_making_begin(struct cfs_mds *m);
void cfs_making_end(struct cfs_mds *m);
bool cfs_making(struct cfs_mds *m);
void cfs_making_settle(struct cfs_mds *m);

#endif
