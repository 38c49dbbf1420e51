/* SPDX-License-Identifier: MIT */
/* backup_file.h - backups of open states. Results are as in offline.h, which has the rest. */
#ifndef CFS_SERVER_OFFLINE_BACKUP_FILE_H
#define CFS_SERVER_OFFLINE_BACKUP_FILE_H

#include "server/meta/meta.h"
#include "server/offline/offline.h"

/* As cfs_backup_save(). */
int cfs_backup_save_state(const struct cfs_recover_params *params, struct cfs_meta *meta,
			  const uint8_t cluster[16], uint32_t shard, const char *path);
/* Verifies @meta, and opens a copy of it in the empty directory @dir. */
int cfs_backup_copy_state(const struct cfs_console *console, struct cfs_meta *meta,
			  const uint8_t cluster[16], uint32_t shard, const char *dir,
			  struct cfs_meta **ret_copy);
/* Verifies the file, and opens it as a state in the empty directory @dir. */
int cfs_backup_load(const struct cfs_recover_params *params, const char *path, const char *dir,
		    struct cfs_backup_head *ret_head, struct cfs_meta **ret_meta);

#endif
