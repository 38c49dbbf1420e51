/* SPDX-License-Identifier: MIT */
/*
 * store.h - the controller's connection, IDs and locks. Thread-safe.
 *
 * An ID is KIND-TAG-NAME. The tag is random and stored in ROOT, so that the IDs of another cluster or
 * another root are recognized. Locks are cluster-wide, so two controllers can run at the same time.
 */
#ifndef CFS_CSI_STORE_H
#define CFS_CSI_STORE_H

#include "tools/csi/index.h"
#include "tools/csi/local.h"

enum csi_kind { CSI_VOLUME, CSI_SNAPSHOT };

/* Valid once csi_store_open() has succeeded. */
extern struct claudefs *csi_fs;
/* Connects and creates the driver's directories, unless that is done. */
enum grpc_code csi_store_open(struct grpc_call *call);

void csi_make_id(enum csi_kind kind, const char *name, char ret_id[CSI_ID_MAX + 1]);
/* NULL unless @id is of this kind and this store. */
const char *csi_id_name(enum csi_kind kind, const char *id);
/* Refuses a static volume, and a well-formed ID of another store. */
enum grpc_code csi_check_owned(struct grpc_call *call, enum csi_kind kind, const char *id);

/* A record that stays locked until the end of its scope. */
struct csi_held {
	struct csi_record record;
	struct claudefs_file *lock;
};
#define CSI_HELD(variable) \
	__attribute__((cleanup(csi_release))) struct csi_held variable = { .lock = NULL }
void csi_release(const struct csi_held *held);
/* Locks and reads. GRPC_ABORTED: another call has held the lock for three seconds. */
enum grpc_code csi_hold(struct grpc_call *call, const char *id, enum claudefs_lock_type type,
			struct csi_held *held);
/* The same, with GRPC_NOT_FOUND unless it is of this kind and ready. */
enum grpc_code csi_hold_ready(struct grpc_call *call, enum csi_kind kind, const char *id,
			      enum claudefs_lock_type type, struct csi_held *held);
enum grpc_code csi_commit(struct grpc_call *call, struct csi_record *record, enum csi_state state);
/*
 * Ends a creation. Without a caller to tell, the record stays CSI_CREATING: a repeat completes it,
 * and otherwise the periodic pass removes it.
 */
enum grpc_code csi_finish(struct grpc_call *call, struct csi_record *record);
/* For the log: the ID, with the claim if it is of a volume that has one. */
struct csi_path csi_describe(const char *id);
/* For the log, which calls "deleted" only what it has called "created". */
const char *csi_removal_verb(const struct csi_record *record);

/* Resolve ROOT/volumes, and a path in one of them. Both return 0 or -errno. */
int csi_find_volumes(uint64_t *ret_ino);
int csi_find_in_volume(const char *id, const char *path, uint64_t *ret_ino);

#endif
