/* SPDX-License-Identifier: MIT */
/*
 * data.h - file data of one client: local cache files, dirty ranges, write-back, objects.
 *
 * One struct cfs_data per inode whose data this client has touched. It owns the extent cache, the cache
 * file (cachedir/<ino>, sparse; valid and dirty ranges in memory; clean ones can outlive the mount), the size and times
 * that the server does not know yet, and the data lease of the file. Everything here may block (requests
 * to servers) unless said. Thread-safe: any thread may call; a lock per inode.
 *
 * Lease states of a cfs_data: NONE, SHARED, EXCL; transitions are asserted. Reads need SHARED or more, writes
 * need EXCL, or NONE when they go through (write/through.c): the calls take what they need by OPEN requests.
 * A guard (fs/fs.h) keeps a break from slipping between cfs_data_attr() and the reply that carries
 * those attributes. Bytes need no guard: the kernel keeps a page locked until its READ is
 * answered, and the invalidation of a break waits for that lock.
 *
 * What the callers promise:
 *  - the break handler records the break (client/cache/leasecheck.h) before it calls cfs_data_break();
 *  - requests begun under a session that is lost fail with -EIO, they are not repeated under a new one;
 *  - inval_pages() may wait for READs and WRITEs of this mount, so it is never called with a lock that they need.
 */
#ifndef CFS_CLIENT_DATA_H
#define CFS_CLIENT_DATA_H

#include <claudefs/wire.h>
#include <claudefs/wire_silence.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct cfs_client;
struct cfs_file_range;
struct cfs_data;
struct cfs_detach_ops;
struct cfs_pass;
struct cfs_sizing;
struct fuse_bufvec;

/* how files are passed through (gates.h); called with locks held, they ask nobody */
struct cfs_data_gate_ops {
	/* may a file be, that is opened like this? Its size has been checked */
	bool (*fits)(void *arg, int flags, const struct cfs_attr *attr);
	/* a gate over fd, and its number for FUSE. 0 or -errno */
	int (*make)(void *arg, int fd, uint64_t ino, int *ret_gate, int32_t *ret_id);
	void (*unmake)(void *arg, int gate, int32_t id);
	/* CFS_GATE_OPEN ... of bpf/kmod/claudefs_gate.h. 0 or -errno */
	int (*ask)(int gate, unsigned long what, void *p);
};

/* how cache files become backing files on a stock kernel (backing.h); called with locks held, they make no request */
struct cfs_data_backing_ops {
	bool (*enabled)(void *arg);
	bool (*has_space)(void *arg);	/* may the cache's disk take data that cannot be evicted? */
	bool (*attr)(void *arg, uint64_t ino, struct cfs_attr *ret_attr);	/* false: not cached */
	int (*add)(void *arg, int fd, int32_t *ret_id);	/* 0 or -errno */
	void (*remove)(void *arg, int32_t id);
};

struct cfs_data_params {
	const char *cachedir;		/* private to this mount; created 0700. "": none, so large writes go through */
	uint64_t reserve_bytes;		/* of its file system: cache files leave so much free */
	const struct cfs_sizing *sizing;	/* NULL: that of a mount */
	const struct cfs_detach_ops *detach;	/* writeback/detach.h; or NULL */
	bool keep_cache;		/* clean cache files stay for the next mount; otherwise it is emptied */
	const uint8_t *cluster;		/* 16 bytes, borrowed: the cluster's id by the time a lease is granted; or NULL */
	int cache_fd;			/* of it, locked, by the process before (takeover.h); 0: none. The data path closes it */
	bool local_reads;		/* objects/local.h */
	bool inherited;			/* another process served the mount before: the kernel may have what we do not know of */
	uint64_t cache_bytes;		/* limit of the cache files; least recently used clean ranges go first */
	uint64_t dirty_bytes;		/* limit of dirty data: writers wait beyond it */
	uint32_t flush_ms;		/* dirty data is flushed after this: 5000 */
	uint64_t inodes;		/* of closed files: those beyond are given back a second after their last use; 0: 262144 */
	/* NOTIFY_INVAL_INODE of pages [off, off+len) (len 0: to the end; off -1: of the attributes alone); called from
	 * threads that serve no request */
	void (*inval_pages)(void *arg, uint64_t ino, int64_t off, int64_t len);
	/* Whether a thread in inval_pages waits for a page. Not called if all writes are direct. */
	bool (*is_blocked)(uint32_t tid);
	/* cfs_tasks_were_starved(), or NULL */
	bool (*were_starved)(uint32_t tid);
	/* for who keeps attributes beside us; both may be NULL, take no lock, and are called with locks held: */
	/* the file is held exclusively from now on (cfs_data_excl() says so already): the server's attributes may be old */
	void (*ahead)(void *arg, uint64_t ino);
	/* a change of a file that is not held exclusively goes to the server; was answered (and its result was kept) */
	void (*changing)(void *arg, uint64_t ino, bool begin);
	struct cfs_open_table *const *opens;	/* where the table for cfs_data_offer() appears; or NULL */
	/* with that: counts the BPF program's descriptors of the file as open; called without locks */
	void (*adopt_opens)(void *arg, uint64_t ino);
	const struct cfs_data_takeover_ops *takeover;	/* core/persist_ops.h; NULL unless the mount persists */
	/* the path of a file, for messages and the recovery directory; takes leaf locks only. Or NULL */
	void (*path)(struct cfs_client *c, uint64_t ino, char *buf, size_t size);
	void (*dirtied)(struct cfs_client *c, uint64_t ino);	/* its path may be needed from now on; likewise */
	const struct cfs_data_gate_ops *gates;	/* or NULL */
	const struct cfs_data_backing_ops *backing;	/* or NULL */
	bool large_folios;		/* the kernel may write back pages that no program has changed: pages/folios.c */
	bool cto;			/* cache=cto: close-to-open consistency is enough */
	bool sync;			/* every write is synchronous */
	/* cfs_file_crcs(), if objects may be sent from the cache file: no TLS, and SIGPIPE and SIGBUS are ours. Or NULL */
	int (*file_crcs)(const struct cfs_file_range *range, cfs_le32 *ret_crcs);
	uint64_t pass_min, pass_max;	/* sizes of the files that are passed through; pass_min 0: new ones always are */
	void *arg;
};
int cfs_data_start(struct cfs_client *c, const struct cfs_data_params *p);
/* nobody reads or writes any more: flush all, bounded by timeout_ms. 0, or -EIO: the rest is in the recovery directory. Breaks may still come */
int cfs_data_stop(struct cfs_client *c, uint32_t timeout_ms);
/* after that, when the client's threads have ended, too: remove cache files that are not kept, free all */
void cfs_data_free(struct cfs_client *c);

/* find or make; reference counted. Attributes come from the caller's last reply. NULL: no memory */
struct cfs_data *cfs_data_get(struct cfs_client *c, const struct cfs_attr *attr);
struct cfs_data *cfs_data_find(struct cfs_client *c, uint64_t ino);	/* NULL if none */
void cfs_data_put(struct cfs_data *d);

/* a reply carried a file lease (MKNODE, LOOKUP with data, OPEN): remember it, inline data too. valid, break_gen: of that call */
void cfs_data_granted(struct cfs_data *d, const struct cfs_attr *attr, uint32_t lease, uint32_t valid, uint64_t break_gen,
		      const void *inline_data, uint32_t inline_len);

/*
 * The bytes of a file that was just made, and that nobody else knows yet, are the kernel's business from now on: attributes, sizes
 * and times are its backing file's, nothing is ever dirty. d owns p.
 */
void cfs_data_give_pass(struct cfs_data *d, struct cfs_pass *p);
struct cfs_pass *cfs_data_pass(struct cfs_data *d);	/* NULL: an ordinary file. Lives as long as d */
/*
 * An ordinary file is opened, and no other open file of it is there that goes another way: may the kernel read and write its cache
 * file through a gate (gates.h)? flags: of open(2); attr: of the file. The id of the backing file, or 0. From then on, until
 * cfs_data_gate_end(), all that open it must be given the id
 */
int32_t cfs_data_gate_begin(struct cfs_data *d, int flags, const struct cfs_attr *attr);
int32_t cfs_data_gate_id(struct cfs_data *d);		/* 0: there is none */
/*
 * For an open that was given a backing id: must its reads and writes still come as requests (FOPEN_DIRECT_IO)? Then only its
 * mappings use the backing file. flags, attr: as above
 */
bool cfs_data_gate_direct(struct cfs_data *d, int flags, const struct cfs_attr *attr);
void cfs_data_gate_end(struct cfs_data *d);		/* the last one was closed; nothing is mapped */
bool cfs_data_gate_mapped(struct cfs_data *d);		/* true: CFS_GATE_UNMAPPED will come */
/* an event of the gate: CFS_GATE_WANT_READ ... of bpf/kmod/claudefs_gate.h. May take long */
void cfs_data_gate_event(struct cfs_data *d, unsigned what);
int cfs_data_cachedir(struct cfs_client *c);		/* its descriptor; borrowed */

/* open(2) and last close(2); open takes SHARED if no lease is held (one request), nothing if one is */
int cfs_data_open(struct cfs_data *d, int flags);
/* Whether reads through an open with these flags move an old access time. */
bool cfs_open_is_access(int flags);
void cfs_data_release(struct cfs_data *d, int flags);	/* waits for nothing */
/* open(2) by the process before (takeover.h): the server knows, and nothing is asked */
void cfs_data_open_inherited(struct cfs_data *d);
/*
 * May the kernel have pages under a lease that the process before was given? True once; who opens the file has them dropped then.
 */
bool cfs_data_inherited(struct cfs_data *d);
/* do others write it at the moment, too, so that writes go through? */
bool cfs_data_is_contended(struct cfs_data *d);
/* the server believes that this inode is open here; if it is not, it will be told so by cfs_data_idle() */
void cfs_data_claimed(struct cfs_client *c, uint64_t ino);

/*
 * Read: fills buf (size bytes, 4096-aligned). Return bytes (short only at the end of the file) or -errno (-EIO with
 * CFS_E_CORRUPT on every copy). Never holes as anything but zeros.
 */
int64_t cfs_data_read(struct cfs_data *d, void *buf, uint64_t size, uint64_t off);
/* the same for O_DIRECT: past the cache, unless the file has changes here */
int64_t cfs_data_read_direct(struct cfs_data *d, void *buf, uint64_t size, uint64_t off);
/* Write under EXCL into the cache file, or through to the servers when the file is contended: then the bytes of one call are seen by
 * all or none, and it may write less than asked for (CFS_OBJECT_MAX). Return bytes or -errno (-ENOSPC, -EFBIG, -EDQUOT) */
#define CFS_DATA_APPEND		1u	/* at the current end */
#define CFS_DATA_KILLPRIV	2u	/* ends suid, sgid and capabilities */
#define CFS_DATA_MAPPED		4u	/* a page that was stored to through a mapping */
#define CFS_DATA_DIRECT		8u	/* the kernel has no pages of it: direct I/O */
int64_t cfs_data_write(struct cfs_data *d, const void *buf, uint64_t size, uint64_t off, unsigned how);
/* the same with bytes that may still be in the kernel */
struct cfs_payload;
int64_t cfs_data_write_payload(struct cfs_data *d, struct cfs_payload *payload, uint64_t size, uint64_t off, unsigned how);
/*
 * A write-back that lost data is reported as the kernel does it (errseq_t, lib/errseq.c): losses are counted, each open file remembers which it
 * has seen, and fsync(2) reports what is newer, once. close(2) reports it, too, and does not count: it may be that of a forked
 * child, which nobody listens to.
 */
uint32_t cfs_data_error_seen(struct cfs_data *d);	/* of a file that is being opened: unless nobody was told yet, the last one */
/*
 * A change that must be durable on return takes a mark before it begins, and checks it after its flush. The flush alone
 * succeeds if the change has been discarded, and fsync does so once another caller has reported that.
 */
uint32_t cfs_data_loss_mark(const struct cfs_data *d);
int cfs_data_lost_since(struct cfs_data *d, uint32_t loss_mark); /* 0 or -errno */
/* durable in the cluster: all data and size; reports losses since *seen, which belongs to d's lock from then on */
int cfs_data_fsync_seen(struct cfs_data *d, uint32_t *seen);
int cfs_data_fsync(struct cfs_data *d);			/* the same, for who has no open file */
/* everything of the inode that the server must see before an operation on it there (fallocate, copy, seek) */
int cfs_data_flush(struct cfs_data *d);
/* the same before an fallocate that reserves space up to `end`: inline data must become an extent first */
int cfs_data_prepare_reservation(struct cfs_data *d, uint64_t end);
/*
 * for close(2): losses since `seen`; for a @writer, what is still failing, too. Writes back only data for which no space is granted, and under
 * cache=cto files of 1 MiB or more, if the file was opened as a @writer
 */
int cfs_data_error(struct cfs_data *d, uint32_t seen, bool writer);
/* the server changed the content [off, off+len) (len 0: to the end), new attributes: drop what is cached of it.
 * attr may be NULL. Call cfs_data_flush() before the request that does so */
void cfs_data_changed(struct cfs_data *d, uint64_t off, uint64_t len, const struct cfs_attr *attr);
/*
 * A SETATTR of this mount (but for the size) was answered with attr: its times are ours now, also for what is still to be
 * flushed. mode_set: the mode too (a pending kill_priv is over). No flush is needed before such a SETATTR.
 * Return: whether a later change is known already, such as a write-back with the previous mtime.
 */
bool cfs_data_setattr_done(struct cfs_data *d, const struct cfs_attr *reply, bool mode_set, bool mtime_set);
/**
 * cfs_data_set_times() - an exclusive holder's own change of times that goes with the COMMIT of what was written here.
 * @mtime: or NULL, when only ctime becomes now
 * Return: false: nothing is to be committed, a write has ended suid, or the lease is on its way out: ask the server. Blocks for no
 * request.
 */
bool cfs_data_set_times(struct cfs_data *d, const struct cfs_time *mtime);
/* an exclusive holder's own truth (size, times, blocks, killed suid) on top of the server's attributes; true if it
 * changed them. Blocks for no request */
bool cfs_data_attr(struct cfs_data *d, struct cfs_attr *attr);
/* the same for CB_ASK. As long as we hold the file nobody else can keep its attributes: it is idle soon after it was closed then */
bool cfs_data_ask(struct cfs_data *d, struct cfs_attr *attr);
/* After the answer. If another client seems to scan closed files, their exclusive leases become shared. May send requests. */
void cfs_data_answered(struct cfs_data *d);
/* Gives up the unused part of its quota allowance. Returns the ceiling that it keeps, or 0 */
uint64_t cfs_data_trim(struct cfs_data *d);
/* Whether a program here is removing its last name, or has done so. Its disappearance is then no loss. */
void cfs_data_expect_removal(struct cfs_data *d, bool expected);
/* Would the trash keep it? Known only under the exclusive lease */
bool cfs_data_goes_to_trash(struct cfs_data *d);
/* Whether another client may have moved the file without its dirty data, which is then rescued. */
bool cfs_data_is_missed(struct cfs_data *d);
/* is there anything, bytes, size or times, that the server has not confirmed? Blocks for no request */
bool cfs_data_unsaved(struct cfs_data *d);
/* is the file held exclusively, so that the server's attributes may be old? Takes no lock but that of the table */
bool cfs_data_excl(struct cfs_client *c, uint64_t ino);
/* Sets the size: locally under EXCL where the server need not know, else by SETATTR.
 * *attr, if given, gets the server's reply (attr->ino 0: nothing was asked), then overlaid with
 * what the holder knows better as by cfs_data_attr() */
int cfs_data_setsize(struct cfs_data *d, uint64_t size, bool kill_priv, struct cfs_attr *attr);
/* evicts the clean data of a file from the cache, unless I/O is using it */
void cfs_data_uncache(struct cfs_client *c, uint64_t ino);
/* the inode lost its last name and is not open here, or is gone: drop everything, flush nothing */
void cfs_data_forget(struct cfs_data *d);

/* before a reader's recall: a busy writer keeps the lease for up to 250 ms (acquire/turns.c) */
void cfs_data_defer_recall(struct cfs_client *c, uint64_t ino);
/* break handler: lower to to_mode; flushes when EXCL; then invalidates pages. Returns whether open */
bool cfs_data_break(struct cfs_client *c, uint64_t ino, unsigned to_mode);
/* The same to no lease, unless a mapping has dirty pages under a shared one. Returns CFS_BRKR_OPEN and CFS_BRKR_DECLINED. */
uint8_t cfs_data_break_or_decline(struct cfs_client *c, uint64_t ino);
/* before that, for CFS_BRK_SHED: ends the lease of a file that is not in use, and keeps its content */
enum cfs_shed {
	CFS_SHED_IN_USE,
	CFS_SHED_DONE,
	CFS_SHED_CLOSED,	/* done, and the file has been closed, so no create is about to open it */
};
enum cfs_shed cfs_data_shed(struct cfs_client *c, uint64_t ino);
/*
 * CFS_BRK_DRAIN: the slow parts of the recalls of one message, while writes go on. A writer whose lease is lowered waits for the
 * whole message, so all files come before the first cfs_data_break_drained()
 */
void cfs_data_drain_recalled(struct cfs_client *c, const uint64_t *inos, unsigned n);
bool cfs_data_break_drained(struct cfs_client *c, uint64_t ino, unsigned to_mode);
/* session lost: leases and clean data go; dirty data is written back later if its file is unchanged (acquire/recover.c) */
void cfs_data_session_lost(struct cfs_client *c, uint32_t mds);
/* the same for one inode: RECLAIM did not grant its lease again */
void cfs_data_lease_lost(struct cfs_client *c, uint64_t ino);
/* The same for files whose leases were revoked while the session was silent. */
void cfs_data_revoked(struct cfs_client *c, const uint64_t *inos, unsigned n);
/* Finds up to CFS_CLEAN_REPORT_MAX closed and stored files, which then count as reported. */
struct cfs_clean_report cfs_data_report_clean(struct cfs_client *c, uint32_t mds, cfs_le64 *ret_inos);
/* A writer is about to close the file. If it is the last, write-back starts within a second. */
void cfs_data_hasten_writeback(struct cfs_data *d);
/* for RECLAIM: calls cb with every lease and open file */
void cfs_data_leases(struct cfs_client *c, uint32_t mds, void (*cb)(void *arg, const struct cfs_lease_item *item), void *arg);
/*
 * hand back leases of closed files not used for idle_ms (flushes first); exclusive ones become shared after a minute, or a second when
 * somebody has asked (cfs_data_ask()), as nobody else can keep the file's attributes. Called with the heartbeats; a call looks at
 * some ten thousands of files, the next one goes on
 */
void cfs_data_idle(struct cfs_client *c, uint32_t mds, uint32_t idle_ms);

/* Every member is a uint64_t. */
struct cfs_data_stat {
	uint64_t cached_bytes, dirty_bytes, inodes, reads_cache, reads_net, bytes_read_net, bytes_written_net;
	uint64_t bytes_sent_in_place;	/* of the last: straight from a cache file */
	uint64_t objects_by_senders;	/* attempts that a write-back left to another thread */
	uint64_t bytes_drafted;		/* of writes: copied without the inode's lock */
	uint64_t reads_local, bytes_read_local;	/* of reads_net and bytes_read_net: from a device on this machine */
	uint64_t reads_pipelined;		/* of the callers: finished by an engine (objects/engine.h) */
	uint64_t bytes_read_ahead, bytes_read_ahead_used;	/* asked for by read-ahead; read from its pool */
	uint64_t bytes_read_nvme;		/* of bytes_read_local: by NVMe passthrough */
	uint64_t local_mismatches;	/* local reads that the server had to repeat */
	uint64_t reads_degraded;	/* ranges of fragments that were rebuilt from others */
	uint64_t bytes_kept;		/* cached bytes that were still right when a lease came back */
	uint64_t bytes_restored;	/* found in the cache directory at mount */
	uint64_t flushes, commits, commit_items, writes_through, writes_in_ranges;
	uint64_t writes_uncached;	/* written through because the cache was full */
	uint64_t files_recovered, files_lost;	/* dirty data that outlived an eviction; that was given up */
	uint64_t cache_disk_bytes;
	uint64_t gate_opens, gate_shuts, gate_wants;
	uint64_t opens_gate, opens_cto, opens_immutable;	/* passthrough opens of named files, by kind */
	uint64_t backing_files;		/* attached just now */
	uint64_t backing_refreshes, backing_scanned_bytes;
};
void cfs_data_stat(struct cfs_client *c, struct cfs_data_stat *ret);

/* ---- appends that the kernel splits or does not mark ---- */

/* Further flags of cfs_data_write(). A write with either takes the exclusive lease. */
enum {
	CFS_DATA_AT_END = 0x100, /* fail with -EAGAIN unless the offset is the end of the file */
	CFS_DATA_MORE = 0x200, /* the system call continues in another write: delay recalls */
};

/* The size of a file under the exclusive lease. False without that lease. Sends no request. */
bool cfs_data_exclusive_size(struct cfs_data *d, uint64_t *ret_size);

/* The predecessor was in a split append, and so held the exclusive lease. Sends no request. */
void cfs_data_inherit_append(struct cfs_data *d);

/* No further piece of an append will come, so recalls need not wait. Sends no request. */
void cfs_data_end_append(struct cfs_data *d);

/*
 * Offers the read-only opens of a file, just opened for the page cache, to the BPF program
 * (client/cache/open_table.h), if the file suits. An offer stands only while the lease does, no
 * recall is under way, and nobody writes the file.
 */
void cfs_data_offer(struct cfs_data *d, const struct cfs_attr *attr);
/* Counts a read-only open of the program's as the client's own. Return: the last known size. */
uint64_t cfs_data_adopt(struct cfs_data *d);

/*
 * Lets a read leave its bytes in the read-ahead pool, for a caller that only passes them on. That
 * saves a copy of every byte of a stream. A loan belongs to one thread.
 */
struct cfs_data_loan {
	const void *buf;
	uint64_t size;
	const void *bytes; /* where the result of the last read into @buf is */
	struct cfs_read_buffer *buffer; /* private: NULL, or what holds @bytes */
};

/* Until the end, this thread's cfs_data_read() of @size bytes into @buf may leave @buf untouched. */
void cfs_data_loan_begin(struct cfs_data_loan *loan, const void *buf, uint64_t size);
void cfs_data_loan_end(struct cfs_data_loan *loan);

#endif
