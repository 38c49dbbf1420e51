// SPDX-License-Identifier: MIT
/* delete.c - DeleteVolume, and the later removal of what its snapshots have kept. */
#include "tools/csi/audit.h"
#include "tools/csi/controller/controller.h"

#include <errno.h>

/* An rmdir during the removal of the data would discard what is on its way to the trash. */
static int check_idle(const char *id)
{
	struct claudefs_totals totals;
	uint64_t volume;
	int rc = csi_find_in_volume(id, "", &volume);

	rc = rc ?: claudefs_get_totals(csi_fs, &csi_caller, volume, &totals);
	return !rc && totals.pending_inodes ? -EBUSY : rc;
}

enum grpc_code csi_reap(struct grpc_call *call, struct csi_record *record)
{
	const char *name = csi_id_name(CSI_VOLUME, record->id);
	uint64_t parent;
	int rc;

	if (record->state != CSI_DELETED || !name)
		return GRPC_OK;
	rc = check_idle(record->id) ?: csi_find_volumes(&parent);
	rc = rc ?: claudefs_rmdir(csi_fs, &csi_caller, parent, name);
	if (rc == -ENOTEMPTY || rc == -EBUSY)
		return GRPC_OK;
	if (rc && rc != -ENOENT)
		return csi_status(call, rc, record->id);
	if (!rc)
		csi_audit("removed the empty directory of %s", record->id);
	return csi_commit(call, record, CSI_ABSENT);
}

/* The removal is atomic, so a volume that is refused stays intact and mountable. */
enum grpc_code csi_discard(struct grpc_call *call, struct csi_record *record)
{
	uint64_t volume;
	int rc = csi_find_in_volume(record->id, "", &volume);
	const struct csi_path description =
		rc ? csi_path("%s", record->id) : csi_describe(record->id);

	rc = rc ?: claudefs_remove_tree(csi_fs, &csi_caller, volume, CSI_DATA);
	if (rc == -ENOTEMPTY)
		return grpc_fail(
			call, GRPC_FAILED_PRECONDITION,
			"%s has snapshots that were taken outside Kubernetes: see claudefs snapshot ls",
			record->path);
	if (rc == -EPERM)
		return grpc_fail(call, GRPC_FAILED_PRECONDITION,
				 "%s contains an immutable file: see lsattr -R", record->path);
	if (rc == -EBUSY)
		return grpc_fail(call, GRPC_FAILED_PRECONDITION,
				 "%s contains another volume, or is being cloned", record->path);
	if (rc && rc != -ENOENT)
		return csi_status(call, rc, record->path);
	csi_audit("%s %s", csi_removal_verb(record), description.text);
	record->pem[0] = 0;
	return csi_commit(call, record, CSI_DELETED) ?: csi_reap(call, record);
}

enum grpc_code csi_delete_volume(struct grpc_call *call, const void *message)
{
	const char *id = ((const Csi__VolumeRef *)message)->volume_id;
	enum grpc_code code = csi_require(call, "volume_id", id) ?: csi_store_open(call);
	CSI_HELD(held);

	code = code ?: csi_check_owned(call, CSI_VOLUME, id);
	if (code || !csi_id_name(CSI_VOLUME, id))
		return code;
	code = csi_hold(call, id, CLAUDEFS_LOCK_EXCLUSIVE, &held);
	if (code || held.record.state == CSI_ABSENT)
		return code;
	return held.record.state == CSI_DELETED ? csi_reap(call, &held.record) :
						  csi_discard(call, &held.record);
}
