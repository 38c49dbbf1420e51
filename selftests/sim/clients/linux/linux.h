/* SPDX-License-Identifier: MIT */
/*
 * linux.h - a model of Linux under the real FUSE adapter, as the rest of the simulator sees it.
 *
 * The model speaks the protocol of /dev/fuse, and answers the client's system calls on its own
 * mount and its reads of /proc. It has one directory, and the rules of
 * docs/internals/kernel-caches.md. All functions concern the current task's mount.
 */
#ifndef CFS_CLIENTSIM_LINUX_LINUX_H
#define CFS_CLIENTSIM_LINUX_LINUX_H

#include <sys/uio.h>

#include "selftests/sim/clients/mount.h"

constexpr unsigned LX_PAGE_BYTES = 4096;
constexpr unsigned LX_PAGES = 8; /* of the largest file */
constexpr unsigned LX_FILE_BYTES = LX_PAGES * LX_PAGE_BYTES;
constexpr unsigned LX_NAME_BYTES = 16;
constexpr unsigned LX_LISTED_MAX = 16;

struct lx_version {
	const char *name;
	uint32_t protocol_minor;
	uint64_t init_flags; /* beyond those of every kernel */
	bool prunes; /* 6.18: FUSE_NOTIFY_PRUNE */
	bool copies_writeback; /* before 6.16: a page is clean as soon as its WRITE is queued */
	bool drops_before_direct_write; /* 6.6 */
	bool keeps_mode_after_write; /* 5.16: a write invalidates only the size and the times */
	bool zeroes_gaps; /* 7.3: an extension zeroes the last page from the old size on */
	bool has_large_folios;
};

/* A time in which a thread has stalled with a locked page, or a drop was still behind that page. */
struct lx_stall {
	uint64_t begin_ns, end_ns;
};

struct cfs_data_params;

/* ---- daemon.c ---- */

/* Chooses the kernel, and creates the mount's client with the adapter as its front end. */
void lx_create_client(const struct cfs_client_opts *opts);
void lx_set_data_params(struct cfs_data_params *params);
/* After the client has started. */
void lx_mount(void);
const struct lx_version *lx_version_of(const struct mount *mount);
bool lx_daemon_is_root(void);
struct lx_stall lx_latest_stall(void);

/* ---- own_calls.c ---- */

/* Whether a SETATTR of the client on its own mount has been overdue at any time since then. */
bool lx_setattr_was_late(uint64_t since_ns);

/* ---- for the wrappers of other files ---- */

bool lx_is_device(int fd);
ssize_t lx_device_write(const struct iovec *iov, int count);
bool lx_is_timer(int fd);
ssize_t lx_timer_read(void *bytes, size_t size);
/* As cfs_proc_status(). */
bool lx_proc_status(uint32_t tid, const char *key, char *value, size_t size);

#endif
