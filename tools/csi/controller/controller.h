/* SPDX-License-Identifier: MIT */
/*
 * controller.h - the Controller service.
 *
 * ROOT/volumes/NAME is a ClaudeFS volume with the quota and the snapshots. Pods get only its
 * subdirectory "data", so they cannot delete a snapshot, and snapshots outlive the data.
 */
#ifndef CFS_CSI_CONTROLLER_H
#define CFS_CSI_CONTROLLER_H

#include "tools/csi/controller/store.h"

#define CSI_DATA "data"

grpc_handler csi_create_volume, csi_delete_volume, csi_expand_volume, csi_validate_volume,
	csi_get_capacity, csi_create_snapshot, csi_delete_snapshot;

/* The size for @range, which may be NULL. @default_bytes applies if it requires none. */
enum grpc_code csi_choose_size(struct grpc_call *call, const Csi__Range *range,
			       long long default_bytes, long long *ret_bytes);
bool csi_size_fits(const Csi__Range *range, long long bytes);

/* These need the exclusive lock. The first deletes a volume's data, and calls the second. */
enum grpc_code csi_discard(struct grpc_call *call, struct csi_record *record);
/* Removes a deleted volume and its record if nothing is left in it. */
enum grpc_code csi_reap(struct grpc_call *call, struct csi_record *record);

/* Deletes a snapshot and its record. */
enum grpc_code csi_drop_snapshot(struct grpc_call *call, struct csi_record *record);

/* Publishes the static volumes, renews certificates, reaps, and removes abandoned creations. */
enum grpc_code csi_controller_maintain(struct grpc_call *call);

#endif
