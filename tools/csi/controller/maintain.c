// SPDX-License-Identifier: MIT
/* maintain.c - the controller's periodic pass over the index. It deletes no file data. */
#include "base/log.h"
#include "tools/csi/config.h"
#include "tools/csi/controller/controller.h"
#include "tools/csi/controller/issuer.h"

#include <stdio.h>
#include <string.h>

static enum grpc_code offer_static(struct grpc_call *call, const struct csi_static *volume)
{
	CSI_HELD(held);
	struct csi_record *record = &held.record;
	const enum grpc_code code =
		csi_hold(call, csi_path(CSI_STATIC_PREFIX "%s", volume->name).text,
			 CLAUDEFS_LOCK_EXCLUSIVE, &held);

	if (code || (!strcmp(record->path, volume->path) && record->read_only == volume->read_only))
		return code;
	snprintf(record->path, sizeof(record->path), "%s", volume->path);
	record->read_only = volume->read_only;
	return csi_issue(call, record) ?: csi_commit(call, record, CSI_READY);
}

static bool is_withdrawn(const char *id)
{
	if (!csi_is_static(id))
		return false;
	for (unsigned i = 0; i < csi_config.n_statics; i++)
		if (!strcmp(csi_config.statics[i].name, id + strlen(CSI_STATIC_PREFIX)))
			return false;
	return true;
}

static bool needs_renewal(const struct csi_record *record)
{
	return record->state == CSI_READY && record->path[0] && csi_certificate_due(record);
}

static enum grpc_code renew(struct grpc_call *call, struct csi_record *record)
{
	return csi_issue(call, record) ?: csi_commit(call, record, CSI_READY);
}

static bool needs_removal(const struct csi_record *record)
{
	return record->state == CSI_DELETED || is_withdrawn(record->id);
}

static enum grpc_code remove_record(struct grpc_call *call, struct csi_record *record)
{
	return csi_is_static(record->id) ? csi_commit(call, record, CSI_ABSENT) :
					   csi_reap(call, record);
}

/* Locks only the records that need work. */
static void update(const char *id, bool (*needed)(const struct csi_record *),
		   enum grpc_code (*action)(struct grpc_call *, struct csi_record *))
{
	struct grpc_call call = { 0 };
	CSI_HELD(held);
	enum grpc_code code = csi_index_read(&call, csi_fs, id, &held.record);

	if (!code && needed(&held.record))
		code = csi_hold(&call, id, CLAUDEFS_LOCK_EXCLUSIVE, &held);
	if (!code && held.lock && needed(&held.record))
		code = action(&call, &held.record);
	if (code)
		cfs_warn("maintenance of %s: %s", id, call.error);
}

static void visit_for_renewal(const char *id)
{
	update(id, needs_renewal, renew);
}

static void visit_for_removal(const char *id)
{
	update(id, needs_removal, remove_record);
}

/* Renewal comes before removal, which waits for shards that are down. */
enum grpc_code csi_controller_maintain(struct grpc_call *call)
{
	enum grpc_code code = csi_renew_own(call) ?: csi_store_open(call);

	code = code ?: csi_index_list(call, csi_fs, visit_for_renewal);
	for (unsigned i = 0; i < csi_config.n_statics && !code; i++)
		code = offer_static(call, &csi_config.statics[i]);
	return code ?: csi_index_list(call, csi_fs, visit_for_removal);
}
