/* SPDX-License-Identifier: MIT */
/* syscalls.h - the system calls of programs on the model of Linux. Errors are negative. */
#ifndef CFS_CLIENTSIM_LINUX_SYSCALLS_H
#define CFS_CLIENTSIM_LINUX_SYSCALLS_H

#include <linux/fuse.h>

#include "selftests/sim/clients/linux/linux.h"

struct lx_file;

struct lx_listing {
	unsigned n;
	struct lx_listed {
		char name[LX_NAME_BYTES];
		uint64_t ino;
	} entries[LX_LISTED_MAX];
};

/* ---- sched.c ---- */

/* The current task is a program. A hidden one is outside the client's PID namespace. */
void lx_exec(bool hidden);
bool lx_is_hidden(void);
/* Uses the CPU outside the kernel. */
void lx_compute(uint64_t ns);

/* ---- names.c ---- */

[[nodiscard]] int lx_stat(const char *name, struct fuse_attr *ret_attr);
/* Gives the mode by which the kernel decides. */
[[nodiscard]] int lx_access(const char *name, uint32_t *ret_mode);
[[nodiscard]] int lx_chmod(const char *name, uint32_t mode);
/* With O_CREAT, O_EXCL and the mode 0600. The file is closed again. */
[[nodiscard]] int lx_create(const char *name, uint64_t *ret_ino);
[[nodiscard]] int lx_unlink(const char *name);
/* What a shortage of memory does to some pages, entries and inodes. */
void lx_reclaim(void);

/* ---- listings.c ---- */

[[nodiscard]] int lx_list(struct lx_listing *ret_listing);

/* ---- files.c ---- */

[[nodiscard]] int lx_open(const char *name, int flags, struct lx_file **ret_file);
[[nodiscard]] int lx_close(struct lx_file *file);
[[nodiscard]] int lx_fstat(struct lx_file *file, struct fuse_attr *ret_attr);
[[nodiscard]] int64_t lx_seek_end(struct lx_file *file);
/* FOPEN_DIRECT_IO */
bool lx_bypasses_cache(const struct lx_file *file);
/* msync(2) does the same. */
[[nodiscard]] int lx_fsync(struct lx_file *file);
/* Waits for a lock of the whole file. @type is F_RDLCK, F_WRLCK or F_UNLCK. */
[[nodiscard]] int lx_lock(struct lx_file *file, bool by_flock, int type);

/* ---- reads.c ---- */

[[nodiscard]] int64_t lx_pread(struct lx_file *file, uint8_t *bytes, size_t size, uint64_t off);
/* sendfile(2) and splice(2), which never ask for the size. */
[[nodiscard]] int64_t lx_sendfile(struct lx_file *file, uint8_t *bytes, size_t size, uint64_t off);

/* ---- writes.c ---- */

/* @rwf: 0 or RWF_APPEND. */
[[nodiscard]] int64_t lx_pwrite(struct lx_file *file, const uint8_t *bytes, size_t size,
				uint64_t off, int rwf);
[[nodiscard]] int lx_ftruncate(struct lx_file *file, uint64_t size);
/* @mode: 0, or FALLOC_FL_PUNCH_HOLE with FALLOC_FL_KEEP_SIZE. */
[[nodiscard]] int lx_fallocate(struct lx_file *file, int mode, uint64_t off, uint64_t size);

/* ---- mappings.c: an access stays within one page, and -EFAULT stands for SIGBUS ---- */

/* False if the descriptor bypasses the page cache. */
bool lx_can_map(const struct lx_file *file);
[[nodiscard]] int lx_load(struct lx_file *file, uint8_t *bytes, size_t size, uint64_t off);
[[nodiscard]] int lx_store(struct lx_file *file, const uint8_t *bytes, size_t size, uint64_t off);
/* The kernel's flusher finds the file. */
void lx_start_writeback(struct lx_file *file);

#endif
