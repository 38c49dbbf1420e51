// SPDX-License-Identifier: MIT
/* snapshot.c - CreateSnapshot and DeleteSnapshot. */
#include "tools/csi/audit.h"
#include "tools/csi/controller/controller.h"

#include <errno.h>
#include <string.h>
#include <time.h>

enum grpc_code csi_drop_snapshot(struct grpc_call *call, struct csi_record *record)
{
	uint64_t dir;
	int rc = csi_find_in_volume(record->source, "/.snap", &dir);

	rc = rc ?: claudefs_rmdir(csi_fs, &csi_caller, dir, csi_id_name(CSI_SNAPSHOT, record->id));
	if (rc && rc != -ENOENT)
		return csi_status(call, rc, record->id);
	csi_audit("%s %s of %s", csi_removal_verb(record), record->id, record->source);
	return csi_commit(call, record, CSI_ABSENT);
}

/* An administrator's snapshot of the same name is never adopted. */
static enum grpc_code begin(struct grpc_call *call, const struct csi_record *volume, uint64_t dir,
			    struct csi_record *record)
{
	const char *name = csi_id_name(CSI_SNAPSHOT, record->id);
	const int rc = claudefs_lookup(csi_fs, &csi_caller, dir, name, NULL);

	if (!rc)
		return grpc_fail(call, GRPC_ALREADY_EXISTS,
				 "the snapshot %s exists, and the driver has not taken it", name);
	if (rc != -ENOENT)
		return csi_status(call, rc, name);
	memcpy(record->source, volume->id, sizeof(record->source));
	record->created_s = time(NULL);
	return csi_commit(call, record, CSI_CREATING);
}

static enum grpc_code take(struct grpc_call *call, const char *volume_id, struct csi_record *record)
{
	CSI_HELD(volume);
	enum grpc_code code =
		csi_hold_ready(call, CSI_VOLUME, volume_id, CLAUDEFS_LOCK_SHARED, &volume);
	uint64_t dir = 0;
	int rc;

	code = code ?: csi_status(call, csi_find_in_volume(volume_id, "/.snap", &dir), volume_id);
	if (!code && record->state == CSI_ABSENT)
		code = begin(call, &volume.record, dir, record);
	if (code)
		return code;
	call->activity =
		"the snapshot waits until the volume's clients have stored their dirty data";
	rc = claudefs_mkdir(csi_fs, &csi_caller, dir, csi_id_name(CSI_SNAPSHOT, record->id), 0700,
			    NULL);
	if (rc && rc != -EEXIST)
		return csi_status(call, rc, "taking the snapshot");
	record->bytes = volume.record.bytes;
	if (!rc || !record->created_s)
		record->created_s = time(NULL);
	code = csi_finish(call, record);
	if (!code)
		csi_audit("created %s of %s", record->id, volume_id);
	return code;
}

static enum grpc_code create(struct grpc_call *call, const char *volume_id,
			     struct csi_record *record)
{
	enum grpc_code code;

	if (record->state != CSI_ABSENT && strcmp(record->source, volume_id))
		return grpc_fail(call, GRPC_ALREADY_EXISTS, "%s is a snapshot of another volume",
				 record->id);
	if (record->state == CSI_READY)
		return GRPC_OK;
	code = take(call, volume_id, record);
	if (record->state != CSI_CREATING || code == GRPC_UNAVAILABLE || code == GRPC_ABORTED)
		return code;
	return csi_drop_snapshot(call, record) ?: code;
}

static enum grpc_code describe(struct grpc_call *call, const struct csi_record *record)
{
	Csi__SnapshotReply reply = CSI__SNAPSHOT_REPLY__INIT;
	Csi__Snapshot snapshot = CSI__SNAPSHOT__INIT;
	Csi__Time created = CSI__TIME__INIT;

	created.seconds = record->created_s;
	snapshot.snapshot_id = record->id;
	snapshot.source_volume_id = record->source;
	snapshot.size_bytes = record->bytes;
	snapshot.creation_time = &created;
	snapshot.ready_to_use = true;
	reply.snapshot = &snapshot;
	return grpc_reply(call, &reply.base);
}

enum grpc_code csi_create_snapshot(struct grpc_call *call, const void *message)
{
	const Csi__SnapshotRequest *request = message;
	enum grpc_code code = csi_require(call, "name", request->name);
	char id[CSI_ID_MAX + 1];
	CSI_HELD(held);

	for (size_t i = 0; i < request->n_parameters; i++)
		if (!csi_is_metadata(request->parameters[i]))
			return grpc_fail(call, GRPC_INVALID_ARGUMENT,
					 "snapshots take no parameters");
	code = code ?: csi_require(call, "source_volume_id", request->source_volume_id);
	code = code ?: csi_store_open(call);
	if (code)
		return code;
	csi_make_id(CSI_SNAPSHOT, request->name, id);
	code = csi_hold(call, id, CLAUDEFS_LOCK_EXCLUSIVE, &held);
	code = code ?: create(call, request->source_volume_id, &held.record);
	return code ?: describe(call, &held.record);
}

enum grpc_code csi_delete_snapshot(struct grpc_call *call, const void *message)
{
	const char *id = ((const Csi__SnapshotRef *)message)->snapshot_id;
	enum grpc_code code = csi_require(call, "snapshot_id", id) ?: csi_store_open(call);
	CSI_HELD(held);

	code = code ?: csi_check_owned(call, CSI_SNAPSHOT, id);
	if (code || !csi_id_name(CSI_SNAPSHOT, id))
		return code;
	code = csi_hold(call, id, CLAUDEFS_LOCK_EXCLUSIVE, &held);
	return code || held.record.state == CSI_ABSENT ? code :
							 csi_drop_snapshot(call, &held.record);
}
