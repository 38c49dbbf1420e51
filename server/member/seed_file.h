/* SPDX-License-Identifier: MIT */
/* seed_file.h - a seed waits as seed-SHARD in the state directory until the shard table lists it. */
#ifndef CFS_SERVER_REPLICA_SEED_FILE_H
#define CFS_SERVER_REPLICA_SEED_FILE_H

#include "server/member/shard_view.h"

/* Atomic and durable. Return: 0 or -errno. */
int cfs_seed_file_write(int dir_fd, const struct cfs_shard_seed *seed);
/* Zeros if there is none. */
struct cfs_shard_seed cfs_seed_file_read(const char *dir, uint32_t shard);
void cfs_seed_file_remove(const char *dir, uint32_t shard);

#endif
