// SPDX-License-Identifier: MIT
/* maintain.c - the controller's periodic pass over the index. */
#include "base/log.h"
#include "tools/csi/audit.h"
#include "tools/csi/config.h"
#include "tools/csi/controller/controller.h"
#include "tools/csi/controller/issuer.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#define ABANDONED_S 3600 /* the sidecars repeat a call at least every five minutes */

static enum grpc_code offer_static(struct grpc_call *call, const struct csi_static *volume)
{
	CSI_HELD(held);
	struct csi_record *record = &held.record;
	enum grpc_code code = csi_hold(call, csi_path(CSI_STATIC_PREFIX "%s", volume->name).text,
				       CLAUDEFS_LOCK_EXCLUSIVE, &held);

	if (code || (!strcmp(record->path, volume->path) && record->read_only == volume->read_only))
		return code;
	snprintf(record->path, sizeof(record->path), "%s", volume->path);
	record->read_only = volume->read_only;
	code = csi_issue(call, record) ?: csi_commit(call, record, CSI_READY);
	if (code)
		return code;
	csi_audit("offered %s%s as %s", record->path, record->read_only ? ":ro" : "", record->id);
	if (csi_fs_find(csi_fs, record->path, &(uint64_t){ 0 }) == -ENOENT)
		cfs_warn("%s does not exist, so %s cannot be mounted yet", record->path,
			 record->id);
	return GRPC_OK;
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
	return record->state == CSI_CREATING || record->state == CSI_DELETED ||
	       is_withdrawn(record->id);
}

/* No pod has seen it, so a wrong clock costs at most a repeat of the work. */
static enum grpc_code remove_abandoned(struct grpc_call *call, struct csi_record *record)
{
	const long long age_s = time(NULL) - record->created_s;

	if (age_s < ABANDONED_S) {
		csi_audit("%s is unfinished, and is removed in %lld s unless its call is repeated",
			  csi_describe(record->id).text, ABANDONED_S - age_s);
		return GRPC_OK;
	}
	csi_audit("%s was abandoned during its creation", record->id);
	return csi_id_name(CSI_SNAPSHOT, record->id) ? csi_drop_snapshot(call, record) :
						       csi_discard(call, record);
}

static enum grpc_code remove_record(struct grpc_call *call, struct csi_record *record)
{
	enum grpc_code code;

	if (record->state == CSI_CREATING)
		return remove_abandoned(call, record);
	if (!csi_is_static(record->id))
		return csi_reap(call, record);
	code = csi_commit(call, record, CSI_ABSENT);
	if (!code)
		csi_audit("withdrew %s; its files stay", record->id);
	return code;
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
	if (code && code != GRPC_ABORTED) /* else a call is working on it */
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
