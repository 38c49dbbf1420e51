/* SPDX-License-Identifier: MIT */
/* caches.h - finds an outdated entry or attribute in a kernel's cache, although nothing reads it. */
#ifndef CFS_CLIENTSIM_CACHES_H
#define CFS_CLIENTSIM_CACHES_H

#include "server/meta/meta.h"

/* Compares what the mounts have cached of a file or directory with @meta, which has just changed. */
void caches_audit(struct cfs_meta *meta, uint64_t ino);

#endif
