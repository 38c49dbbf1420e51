/* SPDX-License-Identifier: MIT */
/*
 * stored.h - reads a file as it would be if all clients crashed now.
 *
 * The extents come from the newest state, and the bytes from that state or from a record of the
 * objects that the targets have made durable.
 */
#ifndef CFS_CLIENTSIM_STORED_H
#define CFS_CLIENTSIM_STORED_H

#include "selftests/sim/clients/world.h"

/*
 * What lies beyond the end of the file reads as zeros. Returns 0, ENOENT, or EAGAIN while no server
 * has the newest state. Fails the seed if an object of the file is durable nowhere.
 */
int stored_read(uint64_t ino, void *bytes, size_t size);
/* These two fail the seed if a client deletes an object that a file has, now or later. */
void stored_see_commit(uint64_t ino);
void stored_see_deletion(const void *request, size_t size);
/* How often a target has made the object durable. */
uint32_t stored_count_writes(const struct cfs_oid *oid);

#endif
