/* SPDX-License-Identifier: MIT */
/*
 * offered.h - open files that stood in an answer of the process before, which may not have reached the kernel (docs/internals/fast-paths.md). They
 * are the kernel's unless the request comes again. Thread-safe.
 */
#ifndef CFS_CLIENT_OFFERED_H
#define CFS_CLIENT_OFFERED_H

#include <stdint.h>

struct cfs_client;
struct cfs_offered;

int cfs_offered_create(struct cfs_offered **ret_o);
void cfs_offered_destroy(struct cfs_offered *o);

/* an open file that was offered in an answer to this request */
void cfs_offered_add(struct cfs_offered *o, uint64_t id, uint64_t unique);
/* it comes again, so that the kernel does not have that file: its number, 0: there is none */
uint64_t cfs_offered_refused(struct cfs_offered *o, uint64_t unique);
/* nothing comes again any more: the kernel has the others */
void cfs_offered_accept(struct cfs_client *c);

#endif
