/* SPDX-License-Identifier: MIT */
/*
 * linux_i.h - the state of the model of Linux. Comments name the kernel's functions.
 *
 * A task is preempted only in lx_step() and while it waits, so the code in between stands for a
 * section under a spinlock.
 */
#ifndef CFS_CLIENTSIM_LINUX_LINUX_I_H
#define CFS_CLIENTSIM_LINUX_LINUX_I_H

#include <fcntl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "client/core/chan.h"
#include "selftests/sim/clients/linux/syscalls.h"

constexpr unsigned LX_FRAMES_MAX = 8;
constexpr unsigned LX_FILES_MAX = 256;
constexpr int LX_FIRST_FD = 1 << 29; /* real system calls refuse these numbers */
constexpr uint32_t LX_USER = 1000; /* of all programs */
constexpr uint32_t LX_DEVICE_MINOR = 77;

/* Where a thread can lose its CPU. A kernel is slow at some of these places, and fast at others. */
enum lx_place : uint8_t {
	LX_AT_READING, /* a worker has yet to read a request */
	LX_AT_SERVING, /* it has */
	LX_AT_DEVICE, /* before and after a reply or a notification */
	LX_AT_REPLY, /* the sender has yet to apply it */
	LX_AT_RESIZE, /* it has set the size, and the pages follow */
	LX_AT_WAKE,
	LX_AT_DROP,
	LX_AT_FILL, /* write(2) has filled a page, or is about to */
	LX_AT_OTHER,
	LX_PLACES,
};

/* What /proc shows of a task. */
struct lx_thread {
	bool is_program, is_hidden;
	bool is_blocked; /* if it sleeps, then uninterruptibly */
	const char *frames[LX_FRAMES_MAX];
	unsigned n_frames;
	struct lx_syscall {
		long number; /* 0: none */
		unsigned long args[6];
	} call;
	uint64_t cpu_ns;
	unsigned n_locked_folios;
};

struct lx_rwsem {
	unsigned n_readers, n_waiting_writers;
	bool has_writer;
};

/* It is never freed, because a thread may still use it after it has left the cache. */
struct lx_folio {
	unsigned first, end; /* pages */
	unsigned n_pins; /* only an invalidation removes a pinned folio */
	bool is_cached, is_locked, is_uptodate, is_dirty, is_mapped;
	uint8_t bytes[];
};

enum lx_attrs : unsigned {
	LX_ATTR_MODE = 1,
	LX_ATTR_SIZE = 2,
	LX_ATTR_ATIME = 4,
	LX_ATTR_ALL = 7,
};

struct lx_inode {
	struct cfs_list link;
	uint64_t node, n_lookups;
	unsigned n_refs;
	struct lx_rwsem lock;

	struct fuse_attr attr; /* with the kernel's own size */
	uint64_t attr_version, attr_until_ns;
	enum lx_attrs invalid;
	bool size_is_unstable; /* FUSE_I_SIZE_UNSTABLE */
	bool lacks_privileges; /* S_NOSEC */

	struct lx_folio *pages[LX_PAGES];
	struct cfs_list mappers; /* the open files that a write-back can name */
	struct cfs_list writebacks;
	bool holds_writebacks; /* fuse_set_nowrite() */
	int writeback_error;
};

struct lx_file {
	struct lx_inode *inode;
	struct task *owner;
	int fd, flags;
	unsigned n_refs;
	uint64_t handle;
	uint32_t open_flags; /* FOPEN_* */
	bool has_flock;
	struct cfs_list mapper_link;
};

struct lx_dentry {
	struct cfs_list link;
	char name[LX_NAME_BYTES];
	struct lx_inode *inode; /* nullptr: negative */
	uint64_t until_ns;
	bool is_hashed, is_in_lookup;
};

struct lx_request {
	struct cfs_list link;
	struct fuse_in_header header; /* the sender sets the opcode and the node */
	/* These bytes are copied only when a worker reads the request. */
	struct iovec in[1 + LX_PAGES];
	/* What the reply does not fill becomes zeros. */
	struct iovec out[LX_PAGES];
	unsigned n_in, n_out;
	int result; /* the reply's length, or -errno */
	bool is_answered;
	void (*end)(
		struct lx_request *request); /* in the background: run by the thread that replies */
};

struct lx_kernel {
	const struct lx_version *version;
	bool daemon_is_root;
	int device_fd, timer_fd;
	uint64_t timer_interval_ns, tick_ns;
	unsigned delay_one_in[LX_PLACES], read_ahead_pages;

	struct cfs_chan channel;
	struct cfs_list pending, processing;
	unsigned n_spare_workers;
	uint64_t last_unique;

	uint64_t attr_version;
	struct lx_inode *root;
	struct cfs_list inodes, dentries;
	struct lx_file *files[LX_FILES_MAX];

	/* The root's listing, and a count of the events that discard it. */
	struct lx_listing listing;
	bool has_listing;
	uint64_t listing_version;

	/* The client's own SETATTRs: since when one is in progress, and when a late one last was. */
	unsigned n_setattrs;
	uint64_t setattrs_since_ns, setattr_late_ns;

	unsigned n_stalled, n_dropping;
	struct lx_stall stall;
};

static inline struct lx_kernel *lx_kernel(void)
{
	return current->mount->kernel;
}

static inline const struct lx_version *lx_version(void)
{
	return lx_kernel()->version;
}

/* Whether the caller of a wrapped function runs on the model. */
static inline bool lx_is_current(void)
{
	return current && lx_kernel();
}

static inline unsigned lx_page_of(uint64_t off)
{
	return (unsigned)cfs_min(off / LX_PAGE_BYTES, (uint64_t)LX_PAGES);
}

/* The page after the byte before @end. */
static inline unsigned lx_page_after(uint64_t end)
{
	return end ? cfs_min(lx_page_of(end - 1) + 1, LX_PAGES) : 0;
}

static inline uint64_t lx_offset_of(unsigned page)
{
	return (uint64_t)page * LX_PAGE_BYTES;
}

static inline uint8_t *lx_byte_at(struct lx_folio *folio, uint64_t off)
{
	return folio->bytes + (off - lx_offset_of(folio->first));
}

static inline struct iovec lx_iovec(const void *bytes, size_t size)
{
	return (struct iovec){ (void *)(uintptr_t)bytes, size };
}

static inline struct iovec lx_buffer(void *bytes, size_t size)
{
	return (struct iovec){ bytes, size };
}

/* ---- sched.c ---- */

struct lx_thread *lx_thread_of(struct task *task);
/* The task may lose its CPU here, for any time. */
void lx_step(enum lx_place place);
/* Sleeps uninterruptibly until task_wake() of @channel. */
void lx_block(const void *channel);
void lx_note_drop(bool begins);
void lx_read_lock(struct lx_rwsem *lock);
void lx_write_lock(struct lx_rwsem *lock);
void lx_unlock(struct lx_rwsem *lock);

struct lx_thread *lx_push_frame(const char *function);
void lx_pop_frame(struct lx_thread *const *thread);
struct lx_thread *lx_enter(struct lx_syscall call);
void lx_leave(struct lx_thread *const *thread);

/* Until the end of the block, /proc shows this function on the stack, or this system call. */
#define LX_FRAME(function) \
	[[gnu::cleanup(lx_pop_frame)]] struct lx_thread *const in_frame = lx_push_frame(function)
#define LX_SYSCALL(number, ...)                                      \
	[[gnu::cleanup(lx_leave)]] struct lx_thread *const in_call = \
		lx_enter((struct lx_syscall){ number, { __VA_ARGS__ } })

/* ---- device.c ---- */

void lx_device_init(struct lx_kernel *kernel);
/* Without an `end`, the sender waits, and gets the result. It applies that at any later time. */
int lx_send(struct lx_request *request);
int lx_call(uint32_t opcode, const struct lx_inode *inode, struct iovec in, struct iovec out);
/* A request for whose reply nobody waits. @in is copied. */
void lx_post(uint32_t opcode, uint64_t node, struct iovec in);

/* ---- notifications.c ---- */

/* @body follows the header. Returns 0 or -errno. */
int lx_notify(int code, const uint8_t *body);

/* ---- inodes.c ---- */

uint64_t lx_deadline(uint64_t seconds, uint32_t nanoseconds);
struct lx_inode *lx_inode_new(uint64_t node, const struct fuse_attr *attr);
/* These two return a reference. The first gives nullptr if the kernel lacks the inode. */
struct lx_inode *lx_inode_find(uint64_t node);
struct lx_inode *lx_inode_of_entry(const struct fuse_entry_out *entry, uint64_t version);
void lx_inode_put(struct lx_inode *inode);
/* Replies to the requests that are under way will be discarded. */
void lx_outdate_replies(struct lx_inode *inode);
/* A local call, or a notification, has changed the bytes before @end. */
void lx_note_write(struct lx_inode *inode, uint64_t end);
/* Sends GETATTR if @attrs are not valid, or always if @force. @file and @ret_attr are optional. */
int lx_refresh(struct lx_inode *inode, const struct lx_file *file, enum lx_attrs attrs, bool force,
	       struct fuse_attr *ret_attr);
int lx_check_permission(struct lx_inode *inode);
/* Asks for security.capability, unless the inode is known to have none. */
int lx_check_privileges(struct lx_inode *inode);
/* Takes the inode's lock. */
int lx_setattr(struct lx_inode *inode, const struct fuse_setattr_in *in);

/* ---- folios.c ---- */

/* Adds a folio of pages that are not cached. It is locked, but not by a thread. */
struct lx_folio *lx_folio_add(struct lx_inode *inode, unsigned first, unsigned end);
void lx_folio_release(struct lx_folio *folio);
void lx_folio_await(const struct lx_folio *folio);
/* False, and not locked, if it has left the cache meanwhile. */
bool lx_folio_lock(struct lx_folio *folio);
void lx_folio_unlock(struct lx_folio *folio);
/* Locks the page's folio, which is created if necessary. */
struct lx_folio *lx_folio_grab(struct lx_inode *inode, unsigned page);
void lx_invalidate_pages(struct lx_inode *inode, uint64_t off, uint64_t end);
void lx_truncate_pages(struct lx_inode *inode, uint64_t off, uint64_t end);
void lx_reclaim_pages(struct lx_inode *inode);

/* ---- writeback.c ---- */

/* Writes back a locked, dirty folio, and waits for the reply. */
void lx_launder(struct lx_inode *inode, struct lx_folio *folio);
/* Starts the write-back of the dirty folios among these pages. */
void lx_write_back(struct lx_inode *inode, unsigned first, unsigned end);
bool lx_has_writeback(const struct lx_inode *inode, unsigned first, unsigned end);
/* The first waits for the pages' write-back flags, and the second for the replies. */
void lx_await_writeback_flags(struct lx_inode *inode, unsigned first, unsigned end);
void lx_await_writeback(struct lx_inode *inode, unsigned first, unsigned end);
void lx_write_and_wait(struct lx_inode *inode, uint64_t off, uint64_t end);
/* These need the inode's lock. The first waits for the WRITEs that were sent. */
void lx_hold_writebacks(struct lx_inode *inode);
void lx_release_writebacks(struct lx_inode *inode);
void lx_sync_writebacks(struct lx_inode *inode);

/* ---- dentries.c ---- */

struct lx_dentry *lx_dentry_find(const char *name);
void lx_dentry_drop(struct lx_dentry *dentry);
/* Applies an entry of a reply. @version is 0 if the kernel cannot discard its attributes. */
void lx_dentry_set(const char *name, const struct fuse_entry_out *entry, uint64_t version);
/* Returns a reference. @locked: the caller has the directory's lock, and has walked the path. */
int lx_resolve(const char *name, bool locked, bool revalidate, struct lx_inode **ret_inode);
int lx_walk(void);
void lx_note_directory_change(void);
void lx_discard_listing(void);

/* ---- files.c ---- */

/* Takes the reference to @inode. */
struct lx_file *lx_file_new(struct lx_inode *inode, int flags, const struct fuse_open_out *opened);
void lx_file_put(struct lx_file *file);
/* nullptr if there is none. */
struct lx_file *lx_file_at(long fd);
/* Closes the descriptor without a FLUSH. */
void lx_file_uninstall(struct lx_file *file);

/* ---- reads.c ---- */

/* The page's folio, up to date. @ret_folio is nullptr if the page lies beyond the kernel's size. */
int lx_read_folio(struct lx_file *file, unsigned page, unsigned n_wanted,
		  struct lx_folio **ret_folio);

#endif
