/* SPDX-License-Identifier: MIT */
/*
 * node.h - the Node service. Its state is the mount table and the directories RUN-DIR/ID, so a new
 * process continues where the last one ended.
 */
#ifndef CFS_CSI_NODE_H
#define CFS_CSI_NODE_H

#include "tools/csi/index.h"
#include "tools/csi/local.h"
#include "tools/csi/node/kernel.h"

grpc_handler csi_stage, csi_unstage, csi_publish, csi_unpublish, csi_get_stats, csi_get_health;

/* ---- claim.c: one operation at a time on a volume or a path ---- */

struct csi_claim {
	const char *key; /* borrowed; NULL: not held */
	const struct grpc_call *holder;
	struct csi_claim *next;
};
#define CSI_CLAIM(variable) \
	__attribute__((cleanup(csi_unclaim))) struct csi_claim variable = { .key = NULL }
/* GRPC_ABORTED after 30 s. */
enum grpc_code csi_claim(struct grpc_call *call, const char *key, struct csi_claim *claim);
void csi_unclaim(struct csi_claim *claim);

/* ---- keys.c ---- */

/* RUN-DIR/ID/@file */
struct csi_path csi_state_path(const char *id, const char *file);
/* GRPC_NOT_FOUND unless the volume can be mounted. */
enum grpc_code csi_read_record(struct grpc_call *call, const char *id,
			       struct csi_record *ret_record);
/* Reads a volume's record, and makes RUN-DIR/ID its directory of credentials. */
enum grpc_code csi_fetch_keys(struct grpc_call *call, const char *id,
			      struct csi_record *ret_record);
/* Installs the renewed certificates of all staged volumes. */
enum grpc_code csi_renew_keys(struct grpc_call *call);

/* ---- cache.c ---- */

/* CACHE-DIR/ID */
struct csi_path csi_cache_path(const char *id);
bool csi_client_runs(const char *id);
/* These need the volume's claim. They remove its cache and state, but no recovery directory. */
void csi_remove_local(const char *id);
void csi_remove_if_unused(const char *id);
/* Calls the latter for every volume that has a cache or state. */
enum grpc_code csi_sweep(struct grpc_call *call);

/* ---- group.c ---- */

/* Does nothing if the top directory at @staged has the group. */
enum grpc_code csi_apply_group(struct grpc_call *call, const char *id, const char *staged,
			       const struct csi_access *access);

/* ---- flush.c ---- */

/* The reply to a line on the client's control socket, or NULL. The caller owns it. */
struct json_t *csi_ask_client(dev_t device, const char *request);
/* Succeeds when the client has no dirty data, or is dead. */
enum grpc_code csi_flush(struct grpc_call *call, const char *path, const struct csi_mount *mount);

/* ---- pods.c: the targets at which a staged volume is published ---- */

/* Before the target is mounted. Returns 0 or -errno. */
int csi_note_pod(const char *id, const char *target);
void csi_forget_pod(const char *id, const char *target);
/* Also counts pods whose mount is dead. */
bool csi_has_pods(const char *id);

/* ---- writer.c: the single writer of a ReadWriteOnce volume ---- */

/* Starts the volume's client with @options, and makes it the writer if the volume is fenced. */
enum grpc_code csi_start_client(struct grpc_call *call, const struct csi_record *record,
				const struct csi_access *access, const char *path,
				const char *options);
/* Whether another node has replaced this one since the mount. */
bool csi_is_deposed(const struct csi_mount *mount);

/* ---- stage.c ---- */

enum grpc_code csi_check_place(struct grpc_call *call, const char *id, const char *field,
			       const char *path);
/* As csi_mount_find(), but refuses a mount that is not the driver's. */
enum grpc_code csi_inspect(struct grpc_call *call, const char *path, struct csi_mount *ret_mount);
/* Mounts a staged volume again if its client has ended, or is deposed and has no pods. */
enum grpc_code csi_restage(struct grpc_call *call, const char *id, const char *path,
			   const struct csi_access *access, struct csi_mount *ret_mount);

#endif
