// SPDX-License-Identifier: MIT
/* create.c - CreateVolume. The record comes first, and a repeated call resumes after any step. */
#include "tools/claudefs/volume/claim.h"
#include "tools/csi/audit.h"
#include "tools/csi/config.h"
#include "tools/csi/controller/controller.h"
#include "tools/csi/controller/issuer.h"

#include <claudefs/wire_shard.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define DEFAULT_BYTES ((long long)CFS_GIB)
#define BUSY_TRIES 100u
#define BUSY_PAUSE_US 20000u

struct creation {
	const Csi__Range *range;
	struct csi_parameters parameters;
	char summary[sizeof(((struct csi_record *)0)->parameters)];
	enum csi_kind source_kind;
	const char *source_id; /* empty: none */
	uint64_t source_ino;
	long long bytes;
	bool fenced;
};

static enum grpc_code parse(struct grpc_call *call, const Csi__CreateRequest *request,
			    struct creation *job)
{
	const Csi__Source *source = request->volume_content_source;
	const struct csi_parameters *given = &job->parameters;
	enum grpc_code code = csi_require(call, "name", request->name);

	*job = (struct creation){ .range = request->capacity_range, .source_id = "" };
	code = code  ?:
		       csi_check_capabilities(call, request->volume_capabilities,
					      request->n_volume_capabilities);
	code = code ?: csi_check_parameters(call, request, &job->parameters);
	code = code ?: csi_choose_size(call, job->range, DEFAULT_BYTES, &job->bytes);
	snprintf(job->summary, sizeof(job->summary),
		 "inodes=%" PRIu64 ",mode=%o,shard=%d,layout=%d", given->inodes,
		 (unsigned)given->mode, (int)given->shard, given->layout);
	if (code || !source)
		return code;
	if (!source->snapshot == !source->volume)
		return grpc_fail(call, GRPC_INVALID_ARGUMENT,
				 "the source must be one snapshot or one volume");
	job->source_kind = source->volume ? CSI_VOLUME : CSI_SNAPSHOT;
	job->source_id = source->volume ? source->volume->volume_id : source->snapshot->snapshot_id;
	return csi_require(call, "the source's ID", job->source_id);
}

/* The shared lock keeps the source from being deleted during the clone. */
static enum grpc_code open_source(struct grpc_call *call, struct creation *job,
				  struct csi_held *held)
{
	const struct csi_record *source = &held->record;
	enum grpc_code code =
		csi_hold_ready(call, job->source_kind, job->source_id, CLAUDEFS_LOCK_SHARED, held);
	int rc;

	code = code ?: csi_choose_size(call, job->range, source->bytes, &job->bytes);
	if (code)
		return code;
	if (job->bytes < source->bytes)
		return grpc_fail(call, GRPC_OUT_OF_RANGE,
				 "request at least %lld bytes, the size of the source",
				 source->bytes);
	if (job->source_kind == CSI_VOLUME)
		rc = csi_find_in_volume(source->id, "/" CSI_DATA, &job->source_ino);
	else
		rc = csi_find_in_volume(
			source->source,
			csi_path("/.snap/%s/" CSI_DATA, csi_id_name(CSI_SNAPSHOT, source->id)).text,
			&job->source_ino);
	if (rc == -ENOENT)
		return grpc_fail(call, GRPC_NOT_FOUND, "the data of %s has been removed",
				 source->id);
	job->parameters.shard = cfs_shard_of(job->source_ino); /* a clone cannot cross shards */
	return csi_status(call, rc, source->id);
}

/* A directory without a record is not the driver's, and is never adopted or deleted. */
static enum grpc_code begin(struct grpc_call *call, const struct creation *job,
			    struct csi_record *record)
{
	const char *name = csi_id_name(CSI_VOLUME, record->id);
	uint64_t ino;
	const int rc = csi_find_in_volume(record->id, "", &ino);

	if (!rc)
		return grpc_fail(call, GRPC_ALREADY_EXISTS,
				 "%s/volumes/%s exists, and the driver has not created it",
				 csi_config.root, name);
	if (rc != -ENOENT)
		return csi_status(call, rc, name);
	snprintf(record->path, sizeof(record->path), "%s/volumes/%s/" CSI_DATA, csi_config.root,
		 name);
	snprintf(record->source, sizeof(record->source), "%s", job->source_id);
	memcpy(record->parameters, job->summary, sizeof(record->parameters));
	record->bytes = job->bytes;
	record->fenced = job->fenced;
	record->created_s = time(NULL);
	return csi_commit(call, record, CSI_CREATING);
}

static enum grpc_code make_volume(struct grpc_call *call, const char *id, uint32_t shard,
				  uint64_t *ret_ino)
{
	uint64_t parent;
	int rc = csi_find_volumes(&parent);

	if (rc)
		return csi_status(call, rc, csi_config.root);
	for (unsigned i = 0; i < BUSY_TRIES; i++) {
		rc = claudefs_create_volume(csi_fs, &csi_caller, parent,
					    csi_id_name(CSI_VOLUME, id), shard);
		if (rc != -EBUSY)
			break;
		usleep(BUSY_PAUSE_US);
	}
	if (rc == -ENXIO || rc == -ESHUTDOWN)
		return grpc_fail(call, GRPC_FAILED_PRECONDITION,
				 "shard %u does not exist or is draining: see claudefs shard ls",
				 shard);
	if (!rc || rc == -EEXIST)
		rc = csi_find_in_volume(id, "", ret_ino);
	return csi_status(call, rc, "creating the volume");
}

static enum grpc_code record_claim(struct grpc_call *call, const struct csi_parameters *given,
				   uint64_t volume)
{
	const struct csi_path text =
		csi_path("%.1024s/%.1024s", given->claim_namespace, given->claim_name);
	const struct volume_claim claim = volume_claim_parse(text.text, strlen(text.text));

	if (!claim.text[0])
		return GRPC_OK;
	return csi_status(call,
			  claudefs_setxattr(csi_fs, &csi_caller, volume, VOLUME_CLAIM_ATTRIBUTE,
					    claim.text, strlen(claim.text), 0),
			  "recording the claim");
}

/* A repeat that finds the result must not wait for the source's writers again. */
static int clone_once(struct grpc_call *call, uint64_t source, uint64_t volume)
{
	int rc = claudefs_lookup(csi_fs, &csi_caller, volume, CSI_DATA, NULL);

	if (rc != -ENOENT)
		return rc;
	call->activity =
		"the source is being cloned, after its clients have stored their dirty data";
	rc = claudefs_clone(csi_fs, &csi_caller, source, volume, CSI_DATA);
	call->activity = NULL;
	return rc;
}

static enum grpc_code make_data(struct grpc_call *call, const struct creation *job, const char *id,
				uint64_t volume)
{
	const struct claudefs_changes mode = { .struct_size = sizeof(mode),
					       .mask = CLAUDEFS_SET_MODE,
					       .mode = (uint32_t)job->parameters.mode };
	uint64_t data = 0;
	int rc;

	if (job->source_ino)
		rc = clone_once(call, job->source_ino, volume);
	else
		rc = claudefs_mkdir(csi_fs, &csi_caller, volume, CSI_DATA, 0700, NULL);
	if (rc == -EXDEV)
		return grpc_fail(call, GRPC_FAILED_PRECONDITION,
				 "%s contains another volume, and cannot be cloned",
				 job->source_id);
	if (!rc || rc == -EEXIST)
		rc = csi_find_in_volume(id, "/" CSI_DATA, &data);
	if (!rc && !job->source_ino)
		rc = claudefs_setattr(csi_fs, &csi_caller, data, &mode, NULL);
	if (rc || job->parameters.layout < 0)
		return csi_status(call, rc, "populating the volume");
	rc = claudefs_set_layout(csi_fs, &csi_caller, data, job->parameters.layout);
	if (rc == -EOPNOTSUPP)
		return grpc_fail(call, GRPC_FAILED_PRECONDITION,
				 "the layout needs erasure coding: see claudefs cluster enable");
	return csi_status(call, rc, "setting the layout");
}

/* The quota comes last, because an abandoned clone would still count against it. */
static enum grpc_code build(struct grpc_call *call, struct creation *job, struct csi_record *record)
{
	CSI_HELD(source);
	enum grpc_code code = *job->source_id ? open_source(call, job, &source) : GRPC_OK;
	uint64_t volume = 0;
	int rc;

	if (!code && record->state == CSI_ABSENT)
		code = begin(call, job, record);
	code = code ?: make_volume(call, record->id, (uint32_t)job->parameters.shard, &volume);
	code = code ?: record_claim(call, &job->parameters, volume);
	code = code ?: make_data(call, job, record->id, volume);
	if (code)
		return code;
	rc = claudefs_set_quota(csi_fs, &csi_caller, volume, CLAUDEFS_QUOTA_DIRECTORY, 0,
				(uint64_t)record->bytes, job->parameters.inodes);
	return csi_status(call, rc, "setting the quota") ?: csi_issue(call, record);
}

/* If the session lost its lock meanwhile, another controller may have handed the volume out. */
static enum grpc_code undo(const char *id)
{
	struct grpc_call quiet = { 0 };
	struct csi_record record;
	const enum grpc_code code = csi_index_read(&quiet, csi_fs, id, &record);

	return code || record.state != CSI_CREATING ? code : csi_discard(&quiet, &record);
}

static enum grpc_code create(struct grpc_call *call, struct creation *job,
			     struct csi_record *record)
{
	struct csi_path description;
	enum grpc_code code;

	if (record->state == CSI_DELETED)
		return grpc_fail(
			call, GRPC_ABORTED,
			"a deleted volume of this name has snapshots, or is still being freed");
	if (record->state != CSI_ABSENT &&
	    (strcmp(record->source, job->source_id) || strcmp(record->parameters, job->summary) ||
	     !csi_size_fits(job->range, record->bytes)))
		return grpc_fail(call, GRPC_ALREADY_EXISTS,
				 "%s exists with another size, source or parameters", record->id);
	if (record->state == CSI_READY)
		return GRPC_OK;
	code = build(call, job, record);
	record->created_s = time(NULL);
	if (!code)
		description = csi_describe(record->id);
	code = code ?: csi_finish(call, record);
	if (!code)
		csi_audit("created %s%s%s", description.text, *job->source_id ? " from " : "",
			  job->source_id);
	if (!code || code == GRPC_UNAVAILABLE || code == GRPC_ABORTED)
		return code;
	/* After any other code, the provisioner assumes that no volume exists. */
	return undo(record->id) ? GRPC_UNAVAILABLE : code;
}

enum grpc_code csi_create_volume(struct grpc_call *call, const void *message)
{
	const Csi__CreateRequest *request = message;
	Csi__VolumeReply reply = CSI__VOLUME_REPLY__INIT;
	Csi__Volume volume = CSI__VOLUME__INIT;
	char id[CSI_ID_MAX + 1];
	struct creation job;
	CSI_HELD(held);
	enum grpc_code code = parse(call, request, &job) ?: csi_store_open(call);

	if (code)
		return code;
	job.fenced =
		csi_allow_one_node(request->volume_capabilities, request->n_volume_capabilities);
	csi_make_id(CSI_VOLUME, request->name, id);
	code = csi_hold(call, id, CLAUDEFS_LOCK_EXCLUSIVE, &held);
	code = code ?: csi_reap(call, &held.record);
	code = code ?: create(call, &job, &held.record);
	volume.volume_id = id;
	volume.capacity_bytes = held.record.bytes;
	volume.content_source = request->volume_content_source;
	reply.volume = &volume;
	return code ?: grpc_reply(call, &reply.base);
}
