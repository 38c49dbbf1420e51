// SPDX-License-Identifier: MIT
/* residence.c - tells a client which extents are in S3, from the metadata and never the bucket. */
#include "server/leader/serve/serve.h"

#include "server/meta/tier/tier.h"

#include <claudefs/wire_residence.h>
#include <string.h>

static uint32_t residence_flags(struct cfs_meta *meta, const struct cfs_oid *oid)
{
	struct cfs_tier_object object;
	struct cfs_blob blob;
	const int rc = cfs_meta_tier_object(meta, oid, &object);
	bool intact;

	if (rc)
		return 0;
	if (!object.blob)
		return CFS_EXT_ON_FLASH;
	intact = cfs_meta_blob(meta, object.blob, &blob) || blob.list != CFS_BLOBS_DAMAGED;
	if (cfs_is_evicted(object.residence))
		return intact ? CFS_EXT_IN_S3 : CFS_EXT_LOST_IN_S3;
	return CFS_EXT_ON_FLASH | (intact ? CFS_EXT_IN_S3 : 0);
}

void cfs_shard_mark_residence(struct cfs_meta *meta, const void *request, void *reply)
{
	const struct cfs_open_rep *rep = reply;
	uint8_t *at = (uint8_t *)reply + sizeof(*rep) + cfs_le32_to_cpu(rep->inline_len);
	struct cfs_extents_req req;
	struct cfs_extent extent;

	memcpy(&req, request, sizeof(req));
	if (!(cfs_le32_to_cpu(req.pad) & CFS_EXTENTS_RESIDENCE))
		return;
	for (uint32_t i = 0; i < cfs_le32_to_cpu(rep->n_extents); i++, at += sizeof(extent)) {
		memcpy(&extent, at, sizeof(extent));
		if (!(cfs_le32_to_cpu(extent.flags) & CFS_EXT_UNWRITTEN))
			extent.flags |= cfs_cpu_to_le32(residence_flags(meta, &extent.oid));
		memcpy(at, &extent, sizeof(extent));
	}
}
