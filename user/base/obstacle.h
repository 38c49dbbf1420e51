/* SPDX-License-Identifier: MIT */
/*
 * obstacle.h - names the setting of this machine that is the likely cause of a failure, and its
 * remedy: a sysctl, seccomp, SELinux, AppArmor, a firewall or a container. These functions explain,
 * and never decide whether to try. Each text is one constant line. No state; any thread.
 */
#ifndef CFS_BASE_OBSTACLE_H
#define CFS_BASE_OBSTACLE_H

/* Describes the negative errno of io_uring_setup(2), with its likely cause if there is one. */
const char *cfs_io_uring_strerror(int error);

/* The security module that restricts this process, and where to find its denials; or NULL. */
const char *cfs_security_obstacle(void);

/* The same for a mount, which an ordinary user makes through fusermount3. */
const char *cfs_mount_obstacle(void);

/* What to append to the negative errno of a connection to the server at @address; may be empty. */
const char *cfs_connect_hint(const char *address, int error);

/* Why a client in this process's place cannot examine all of its callers, or NULL. */
const char *cfs_callers_obstacle(void);

#define CFS_UNSEEN_CALLERS_COST                                                             \
	"for those, shared files and directories are slower, appends over 1 MiB can tear, " \
	"and volume commands may be refused"

#endif
