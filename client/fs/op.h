/* SPDX-License-Identifier: MIT */
/*
 * op.h - one operation in progress, open files, and the helpers that operations share.
 *
 * What a front end may cache is checked and delivered inside a guard (fs.h), which is a reply section (thread.h).
 */
#ifndef CFS_CLIENT_OP_H
#define CFS_CLIENT_OP_H

#include "client/core/client.h"
#include "client/core/fhtab.h"
#include "client/core/usage/payer.h"
#include "client/data/data.h"
#include "client/fs/inode.h"
#include "client/fs/parts.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>

struct cfs_dirbuf;

/* an open file or directory */
struct cfs_fh {
	struct cfs_list link; /* all open files */
	uint64_t id; /* fhtab.h; 0: the front end does not have it */
	struct cfs_inode *i;
	uint64_t parent; /* its directory when it was opened; 0 if unknown */
	int flags;
	bool opened; /* cfs_data_open() succeeded */
	unsigned users; /* atomic: the front end, and cfs_op_use(); the last one closes */
	uint32_t err_seen; /* data.h: the last loss of written data that was reported here */
	uint32_t intents_seen; /* intents.h: the same for directory operations */
	uint64_t privs_due_ns; /* atomic: when privs.c may next fetch the attributes */
	bool flocked; /* atomic: it may hold a flock(2) lock */
	bool closing; /* counted in cfs_inode.closing, under its lock */
	struct cfs_payer opener;
	uint32_t opener_tid; /* answers for the stores through its mappings; 0 if unknown */
	struct cfs_dirbuf *dir; /* of directories */
};

/* zeros with one user, or NULL */
struct cfs_fh *cfs_fh_alloc(const struct cfs_client *c);
/*
 * With the inode's lock held: a read-only file that the kernel has opened by itself. It asks for no lease, and cannot fail.
 * Its id is 0 if the table is full.
 */
struct cfs_fh *cfs_fh_adopt(struct cfs_client *c, struct cfs_inode *i, const struct cfs_attr *attr);
/* drops a reference; the last one closes the file or directory */
void cfs_fh_put(struct cfs_client *c, struct cfs_fh *fh);
/* the thread has done with what cfs_op_use() gave it: what the front end has closed since is closed */
void cfs_fh_done(struct cfs_thread *t);
/* is any file or directory open? */
bool cfs_fh_any(struct cfs_client *c);
/* Calls @fn, without a lock, for each open regular file whose flags @matches accepts. */
void cfs_fh_walk(struct cfs_client *c, bool (*matches)(int flags),
		 void (*fn)(void *arg, uint64_t ino), void *arg);
/* no operation runs any more: close what is open */
void cfs_fh_close_all(struct cfs_client *c);
void cfs_fh_list(struct cfs_client *c, struct cfs_fh *fh);
void cfs_fh_unlist(struct cfs_client *c, struct cfs_fh *fh);
struct cfs_dirbuf *cfs_dirbuf_new(void);
void cfs_dirbuf_free(struct cfs_dirbuf *b);
/* the last close of a directory that lost its name tells the server */
void cfs_dir_close(struct cfs_client *c, struct cfs_fh *fh);
/* the next entry of a READDIR reply, whose cookie must lie behind `after`; name: CFS_NAME_MAX + 1 bytes. false: malformed */
bool cfs_dirent_take(struct cfs_cursor *cur, bool plus, uint64_t after, struct cfs_dirent *de,
		     struct cfs_attr *attr, char *name);

/* What cfs_op_end() does after the result was delivered. Zeros mean nothing. */
struct cfs_op_after {
	uint64_t victim; /* cfs_victim_end() */
	uint64_t orphan; /* kept by the server, but not open here any more */
	bool hold; /* the orphan stays while the front end uses it */
	uint64_t stale; /* the front end may hold its attributes without a lease */
	uint64_t mirror_dir, mirror_ino; /* found in the cache, so the BPF maps lacked them */
	const char *mirror_name;
};

/* one operation */
struct cfs_op {
	struct cfs_client *c;
	struct cfs_thread *t;
	struct cfs_request *req;
	uint32_t uid, gid, umask;
	uint32_t tid; /* of the caller; 0: unknown */
	uint32_t timeout_ms; /* of cfs_fs_volume(), in place of the mount's; or 0 */
	uint64_t map_epoch; /* of cfs_fs_volume(), as in struct cfs_call */
	bool retry; /* the caller got ESTALE and tries once more */
	/* Whether the caller is the kernel's NFS server. May be NULL. */
	bool (*is_knfsd)(uint32_t tid);
	bool guarded;
	struct cfs_op_after after;
	/* The caller's right to a SETATTR or SETXATTR rests on this owner (wire_owner.h). */
	struct {
		uint32_t uid;
		bool applies;
		uint8_t changes; /* attempts that have found another owner */
	} if_owner;
};

/* Waits are interruptible from here on. The front end then fills in the credentials. */
static inline struct cfs_op cfs_op_begin(struct cfs_client *c, struct cfs_request *req)
{
	struct cfs_op op = { .c = c, .t = cfs_thread_self(c), .req = req };

	op.t->req = req;
	cfs_busy_end_now(op.t);
	return op;
}

void cfs_op_guard(struct cfs_op *op);
void cfs_op_unguard(struct cfs_op *op);
/* Before a result is delivered. */
void cfs_op_finish(struct cfs_op *op);
/* After it was delivered. Does not block. */
void cfs_op_end(struct cfs_op *op);

/* A name with its attributes, and the seconds for which each may be cached. */
struct cfs_entry {
	struct cfs_attr attr; /* with this client's unwritten changes; ino 0: absent */
	double entry_timeout, attr_timeout;
};

/* what a request returned (errno, CFS_E_*, -errno), as the errno that the application gets */
int cfs_op_errno(int rc);
/* the same for a request about an inode number that the kernel remembered: gone means stale */
int cfs_op_errno_stale(int rc);
/*
 * For an operation that may go on when its caller has an answer (standin.h): the open file stays until cfs_fh_done().
 * 0, or EIO if the caller's lock was revoked (lockstate.h).
 */
int cfs_op_use(struct cfs_op *op, struct cfs_fh *fh);

/*
 * One request of a fixed part and up to three variable ones; the reply body goes to rep, or to the thread's buffer.
 * Returns as cfs_call().
 */
struct cfs_op_req {
	uint16_t opcode;
	bool mutating;
	const void *fixed;
	size_t fixed_len;
	struct iovec more[3];
	void *rep; /* NULL: the thread's buffer, CFS_BODY_MAX bytes */
	uint32_t rep_max;
	uint32_t rep_len; /* out */
	uint64_t break_gen; /* out */
	uint32_t timeout_ms;
	uint64_t map_epoch;
};
int cfs_op_call(struct cfs_op *op, struct cfs_op_req *r);
/* the same, and the reply must have at least `want` bytes (when the status is 0), else -EPROTO */
int cfs_op_call_want(struct cfs_op *op, struct cfs_op_req *r, size_t want);
/*
 * The same for a question about the inode with which the request begins, whose answer cannot change without a recall of its
 * attributes. The answer, or ENODATA or ENXIO, is cached (memo.h). The fixed part has 24 bytes at most; more[0] may follow.
 */
int cfs_op_call_cached(struct cfs_op *op, struct cfs_op_req *r, size_t want);

/*
 * The same for a mutation of the inodes in `busy` (0: none), which are marked until the operation
 * ends. Under a delegation it completes without the server (async.h).
 */
int cfs_op_mutate(struct cfs_op *op, struct cfs_op_req *r, size_t want, const uint64_t *busy,
		  unsigned n_busy);

/* Whether a change of the inode with these attributes is within op->if_owner. */
static inline bool cfs_op_owner_matches(const struct cfs_op *op, const struct cfs_attr *attr)
{
	return !op->if_owner.applies || op->if_owner.uid == cfs_le32_to_cpu(attr->uid);
}

/*
 * Whether a change has failed with *@err because of op->if_owner, and must be checked and tried
 * again. After CFS_OWNER_CHANGES_MAX attempts, *@err becomes ESTALE instead.
 */
#define CFS_OWNER_CHANGES_MAX 8u
bool cfs_op_owner_changed(struct cfs_op *op, int *err);

/* how long the kernel may keep what is valid now on the inode's shard, and until when that is; 0: not at all */
struct cfs_ttl {
	double seconds;
	uint64_t until_ns;
};
struct cfs_ttl cfs_op_ttl(struct cfs_client *c, uint64_t ino);
/* cfs_dcache_stamp(), or 0 if no reply about the inode may be cached now */
uint64_t cfs_op_stamp(struct cfs_client *c, uint64_t ino);

/* overlays `attr` with what an exclusive holder knows better */
void cfs_op_overlay(struct cfs_client *c, struct cfs_attr *attr);
/* inside a guard: e->attr is about to be delivered */
void cfs_op_deliver(struct cfs_client *c, const struct cfs_attr *attr, struct cfs_entry *e);
/* attributes of ino from the cache or the server: 0 or an errno (stale). ret_ttl NULL: not for the kernel */
int cfs_op_getattr(struct cfs_op *op, uint64_t ino, struct cfs_attr *ret_attr);

/*
 * Passes attributes that this mount changed at the server to the data path. valid: the CFS_SA_*
 * that were set. Returns true if a write-back may have undone a new mtime.
 */
bool cfs_op_tell_data(struct cfs_client *c, const struct cfs_attr *attr, uint32_t valid);

/*
 * A change of content, size or times is about to be answered: in a mount that outlives its daemon it must outlive it, too. 0 or
 * an errno, and it may be lost.
 */
int cfs_op_settle(struct cfs_op *op, struct cfs_data *d, uint32_t loss_mark);

/* inside a section: keep what the reply allows; how long the kernel may keep it */
double cfs_op_keep_attr(struct cfs_client *c, const struct cfs_attr *attr, uint32_t valid,
			uint64_t since, const struct cfs_ttl *ttl);
double cfs_op_keep_name(struct cfs_client *c, uint64_t dir, const char *name, size_t len,
			uint64_t ino, uint32_t valid, uint64_t since, const struct cfs_ttl *ttl);
/* After a lookup has found a directory that the kernel may know under another parent. */
void cfs_op_drop_old_alias(struct cfs_client *c, uint64_t dir, const char *name,
			   const struct cfs_attr *attr);
/* fill in *e for a present inode; keeps attributes */
void cfs_op_entry(struct cfs_client *c, const struct cfs_attr *attr, uint32_t valid, uint64_t since,
		  const struct cfs_ttl *ttl, struct cfs_entry *e);
/* our own change of attributes of ino was answered: keep the new ones if allowed; returns their ttl in seconds */
double cfs_op_changed_attr(struct cfs_client *c, const struct cfs_attr *attr, uint32_t valid,
			   uint64_t since, const struct cfs_ttl *ttl);
/* our own change of a name was answered (ino 0: it is gone now) */
double cfs_op_changed_name(struct cfs_client *c, uint64_t dir, const char *name, size_t len,
			   uint64_t ino, uint32_t valid, uint64_t since, const struct cfs_ttl *ttl);
/* what a directory's attributes were counts no more; dirattr: what they are now, or NULL */
void cfs_op_changed_dir(struct cfs_client *c, uint64_t dir, const struct cfs_attr *dirattr,
			uint32_t valid, uint64_t since);

/* 0, ENAMETOOLONG or EINVAL */
int cfs_op_name_len(const char *name, size_t *ret_len);

/* MKNODE (create, mknod, mkdir, symlink, tmpfile); name NULL: tmpfile. Returns as cfs_call() */
struct cfs_mk {
	uint64_t dir;
	const char *name;
	size_t len;
	const char *target; /* of a symlink */
	uint32_t mode, rdev, flags;
	struct cfs_entry_rep rep; /* out */
	struct cfs_attr dirattr; /* out: of dir, now; ino 0: it has not changed */
	uint64_t break_gen; /* out */
};
int cfs_op_mknode(struct cfs_op *op, struct cfs_mk *mk);

/* open for reading without a number, on behalf of a caller; ends with cfs_fh_put() */
int cfs_op_open_for(struct cfs_op *op, const struct cfs_attr *attr, struct cfs_fh **ret_fh);
/* The same without a lease, so it waits for no writer. The file only outlasts its removal. */
int cfs_op_keep_for(struct cfs_op *op, const struct cfs_attr *attr, struct cfs_fh **ret_fh);

int cfs_open_files_create(struct cfs_open_files **ret_files);
void cfs_open_files_destroy(struct cfs_open_files *files);
int cfs_statfs_cache_create(struct cfs_statfs_cache **ret_cache);
void cfs_statfs_cache_destroy(struct cfs_statfs_cache *cache);
/* the next statfs asks the server */
void cfs_statfs_expire(struct cfs_client *c);

/* ---- lock_ask.c */
int cfs_owed_locks_create(struct cfs_owed_locks **ret_owed);
void cfs_owed_locks_destroy(struct cfs_owed_locks *owed);
/* a LOCK that does not wait for others. Returns as cfs_call() */
int cfs_op_lock(struct cfs_op *op, const struct cfs_lock_req *body);
/* at close: give up the POSIX or flock locks of an owner. Waits for the server; if it may not any longer, a job goes on */
void cfs_op_unlock_all(struct cfs_op *op, uint64_t ino, uint64_t owner, uint8_t space);

#endif
