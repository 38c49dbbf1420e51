/* SPDX-License-Identifier: MIT */
/*
 * calls.h - the system calls of a simulated process. They return 0 or an errno.
 *
 * Each takes the kernel's locks and uses its caches (kernel.h). For a request, the process's task
 * then acts as the FUSE worker.
 */
#ifndef CFS_CLIENTSIM_CALLS_H
#define CFS_CLIENTSIM_CALLS_H

#include <claudefs/wire_volume.h>

#include "selftests/sim/clients/kernel.h"
#include "selftests/sim/clients/mount.h"
#include "selftests/sim/clients/task.h"

struct process {
	struct mount *mount;
	struct task *task; /* its id is the process id */
	bool signalled; /* during its latest request */
	bool dying; /* it got a fatal signal or a timeout, and only closes its files */
	bool unprivileged; /* It lacks CAP_FSETID. */
	bool ignores_signals;
	bool in_child; /* Its calls come from another process of its login session. */
	uint32_t proxy_tag; /* If not 0, its fcntl locks are proxy locks. */

	/* Its latest request. */
	struct cfs_op op;
	const char *call;
	uint64_t request; /* 0 once it is answered */
	uint64_t asked_ns;
	uint64_t wrong_reads; /* damage_wrong_reads() at that time */
	int lock_result;
};

struct open_file {
	struct process *process;
	struct kernel_inode *inode;
	struct cfs_fh *fh;
	int flags;
	bool flocked;
};

enum lock_call { BY_FCNTL, BY_FLOCK };

/* An absent name succeeds with inode number 0. */
int sys_lookup(struct process *p, uint64_t dir, const char *name, uint64_t *ret_ino);
int sys_mkdir(struct process *p, uint64_t dir, const char *name, uint64_t *ret_ino);
int sys_remove(struct process *p, uint64_t dir, const char *name, bool is_dir);
/* Any kind of inode but a regular file. */
int sys_make(struct process *p, struct cfs_mk mk, uint64_t *ret_ino);
int sys_rename(struct process *p, uint64_t from_dir, const char *from, uint64_t to_dir,
	       const char *to, unsigned flags);
int sys_link(struct process *p, uint64_t ino, uint64_t dir, const char *name);
/* The first entries of a directory. */
#define LISTED_MAX 64u
struct listed {
	unsigned n;
	struct listed_entry {
		char name[NAME_BYTES];
		uint64_t ino;
		uint32_t mode;
	} entries[LISTED_MAX];
};
int sys_list(struct process *p, uint64_t dir, struct listed *ret_listed);
int sys_sync_dir(struct process *p, uint64_t dir);
/* These results are valid until the next call. */
int sys_readlink(struct process *p, uint64_t ino, const char **ret_target);
/* Without a @name it lists the names. */
int sys_getxattr(struct process *p, uint64_t ino, const char *name, struct iovec *ret_value);
int sys_setxattr(struct process *p, uint64_t ino, const struct cfs_setxattr *set);
int sys_set_layout(struct process *p, uint64_t ino, enum cfs_pool_id pool);
int sys_set_immutable(struct process *p, uint64_t ino, bool immutable);
int sys_statfs(struct process *p, uint64_t ino, struct statvfs *ret_stat);
/* As the library does before it reads many files. */
void sys_look_ahead(struct process *p, uint64_t dir, const char *path);
/* With O_RDWR and O_EXCL. Without a @name it is O_TMPFILE. */
int sys_create(struct process *p, uint64_t dir, const char *name, struct open_file *ret_file);
/* Without O_EXCL, by a kernel that has missed the name twice. */
int sys_create_again(struct process *p, uint64_t dir, const char *name, struct open_file *ret_file);
int sys_open(struct process *p, uint64_t ino, int flags, struct open_file *ret_file);
int sys_close(const struct open_file *file);
int sys_syncfs(struct process *p);
int sys_utimes(struct process *p, uint64_t ino, uint64_t time_s);
int sys_setattr(struct process *p, uint64_t ino, const struct cfs_setattr *set);
int sys_stat(struct process *p, uint64_t ino, struct cfs_attr *ret_attr);
/* Asks the leader, whatever is cached. */
int sys_stored_attr(struct process *p, uint64_t ino, struct cfs_attr *ret_attr);
/* The reply is valid until the next call. */
int sys_volume(struct process *p, struct cfs_volume_req req, const char *name,
	       struct iovec *ret_reply);

int sys_fstat(const struct open_file *file, uint64_t *ret_size);
/* What lies beyond the end of the file reads as zeros. */
int sys_read(const struct open_file *file, void *bytes, size_t size, uint64_t off);
/* As a shortage of memory does. */
void sys_drop_pages(const struct open_file *file);
int sys_write(const struct open_file *file, const void *bytes, size_t size, uint64_t off);
int sys_truncate(const struct open_file *file, uint64_t size);
int sys_fallocate(const struct open_file *file, int mode, uint64_t off, uint64_t size);
int sys_copy(const struct open_file *from, uint64_t from_off, const struct open_file *to,
	     uint64_t to_off, uint64_t size, uint64_t *ret_size);
int sys_seek(const struct open_file *file, uint64_t off, int whence, uint64_t *ret_off);
/* The ioctls of `claudefs warmup` and `claudefs file info`. */
int sys_warm(const struct open_file *file, uint64_t off, uint64_t end_off);
int sys_file_info(const struct open_file *file);
int sys_fsync(const struct open_file *file);
/* Without the inode's lock, as the library and gateways do it. */
int sys_fsync_unlocked(const struct open_file *file);
/* Locks the whole file. @type is F_RDLCK, F_WRLCK or F_UNLCK. */
int sys_lock(struct open_file *file, enum lock_call call, short type, bool wait);
int sys_lock_range(const struct open_file *file, const struct flock *range, bool wait);
int sys_test_lock(const struct open_file *file, struct flock *range);
/* As a gateway does for a proxy lock that its predecessor had. */
int sys_reclaim_lock(const struct open_file *file, short type);

/* Interrupts the request that @p is waiting for, if there is one. */
void process_signal(struct process *p, bool fatal);

#endif
