// SPDX-License-Identifier: MIT
/* capacity.c - the sizes of volumes, their expansion, and the free space. */
#include "tools/csi/controller/controller.h"

bool csi_size_fits(const Csi__Range *range, long long bytes)
{
	return !range || (bytes >= range->required_bytes &&
			  (!range->limit_bytes || bytes <= range->limit_bytes));
}

enum grpc_code csi_choose_size(struct grpc_call *call, const Csi__Range *range,
			       long long default_bytes, long long *ret_bytes)
{
	if (range && (range->required_bytes < 0 || !csi_size_fits(range, range->required_bytes)))
		return grpc_fail(call, GRPC_INVALID_ARGUMENT,
				 "the capacity range is negative or empty");
	if (range && range->required_bytes)
		*ret_bytes = range->required_bytes;
	else
		*ret_bytes =
			csi_size_fits(range, default_bytes) ? default_bytes : range->limit_bytes;
	return GRPC_OK;
}

/* A limit that an administrator has raised further stays. */
static int raise_quota(const char *id, uint64_t bytes)
{
	struct claudefs_quota quota;
	uint64_t volume;
	int rc = csi_find_in_volume(id, "", &volume);

	rc = rc	   ?:
		     claudefs_get_quota(csi_fs, &csi_caller, volume, CLAUDEFS_QUOTA_DIRECTORY, 0,
					&quota);
	if (rc || quota.limit_bytes >= bytes)
		return rc;
	return claudefs_set_quota(csi_fs, &csi_caller, volume, CLAUDEFS_QUOTA_DIRECTORY, 0, bytes,
				  CLAUDEFS_QUOTA_KEEP);
}

enum grpc_code csi_expand_volume(struct grpc_call *call, const void *message)
{
	const Csi__ExpandRequest *request = message;
	Csi__ExpandReply reply = CSI__EXPAND_REPLY__INIT;
	enum grpc_code code = csi_require(call, "volume_id", request->volume_id);
	long long bytes = 0;
	CSI_HELD(held);

	if (!request->capacity_range)
		return csi_require(call, "capacity_range", "");
	code = code ?: csi_choose_size(call, request->capacity_range, 0, &bytes);
	code = code ?: csi_store_open(call);
	code = code  ?:
		       csi_hold_ready(call, CSI_VOLUME, request->volume_id, CLAUDEFS_LOCK_EXCLUSIVE,
				      &held);
	if (code)
		return code;
	reply.capacity_bytes = held.record.bytes = cfs_max(bytes, held.record.bytes);
	if (!csi_size_fits(request->capacity_range, held.record.bytes))
		return grpc_fail(call, GRPC_OUT_OF_RANGE,
				 "the volume has %lld bytes, and cannot shrink", held.record.bytes);
	code = csi_status(call, raise_quota(held.record.id, (uint64_t)held.record.bytes),
			  "setting the quota");
	code = code ?: csi_commit(call, &held.record, CSI_READY);
	return code ?: grpc_reply(call, &reply.base);
}

enum grpc_code csi_get_capacity(struct grpc_call *call, const void *message)
{
	const Csi__CapacityRequest *request = message;
	Csi__CapacityReply reply = CSI__CAPACITY_REPLY__INIT;
	const enum grpc_code code = csi_store_open(call);
	struct claudefs_usage usage = { 0 };
	uint64_t dir;
	int rc;

	if (code)
		return code;
	for (size_t i = 0; i < request->n_volume_capabilities; i++)
		if (request->volume_capabilities[i]->block)
			return grpc_reply(call, &reply.base);
	rc = csi_find_volumes(&dir) ?: claudefs_statfs_at(csi_fs, &csi_caller, dir, &usage);
	reply.available_capacity = (int64_t)usage.available_bytes;
	return csi_status(call, rc, "reading the free space") ?: grpc_reply(call, &reply.base);
}
