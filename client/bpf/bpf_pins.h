/* SPDX-License-Identifier: MIT */
/*
 * bpf_pins.h - one mount's directory in the BPF file system: made, filled, removed; and those of clients that were killed, found and
 * removed. Private to bpf_maps.c. A client holds a lock (flock) on its directory for as long as it lives, in whatever namespace:
 * a directory whose lock can be had is left over.
 *
 * Several live clients can have the same mount point: after a lazy unmount, or in different mount
 * namespaces. One has the usual name, MOUNT, and each other one is at MOUNT@INODE, after its
 * directory's inode number. Directories are created and renamed under a lock on the base.
 */
#ifndef CFS_CLIENT_BPF_PINS_H
#define CFS_CLIENT_BPF_PINS_H

#include "client/bpf/bpf_maps.h"

#include <stdbool.h>
#include <stddef.h>

struct bpf_program;

struct cfs_bpf_pins {
	char usual[CFS_BPF_PATH_MAX];
	char aside[CFS_BPF_PATH_MAX];	/* the directory's path while it does not have the usual one */
	int fd;				/* of the directory, locked; -1: nothing is pinned */
};

/* each: 0, or -errno and one line in why. The directory is created and filled aside */
int cfs_bpf_pins_make(struct cfs_bpf_pins *p, const char *mountpoint, char *why, size_t len);
int cfs_bpf_pins_map(struct cfs_bpf_pins *p, int fd, const char *name, char *why, size_t len);
int cfs_bpf_pins_table(struct cfs_bpf_pins *p, struct bpf_program *prog, int map_fd, const char *name, char *why, size_t len);
/*
 * Moves the filled directory to the usual path if that is free. With @replacing, it also takes the
 * path from a client of the same mount namespace, whose mount can only be detached or hidden.
 */
void cfs_bpf_pins_claim(const struct cfs_bpf_pins *p, const struct cfs_bpf_mount *replacing);
/* True if the directory has the usual path, and another one with the same mount point is aside. */
bool cfs_bpf_pins_is_contested(const struct cfs_bpf_pins *p);
/* Frees the usual path. */
void cfs_bpf_pins_yield(const struct cfs_bpf_pins *p);
/* Where the directory is now; any thread. */
const char *cfs_bpf_pins_path(const struct cfs_bpf_pins *p);
void cfs_bpf_pins_remove(struct cfs_bpf_pins *p);

#endif
