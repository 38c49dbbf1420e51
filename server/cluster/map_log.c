// SPDX-License-Identifier: MIT
/* map_log.c - the cluster map in the root shard's log and state, and the leadership that waits for it. */
#include "server/cluster/cluster.h"
#include "placement/map_delta.h"
#include "placement/map_feed.h"
#include "server/cluster/shards/coordinator.h"
#include "server/cluster/nodes/encryption.h"
#include "server/cluster/s3.h"
#include "server/meta/elapsed.h"
#include "server/meta/ops/encryption.h"
#include "server/meta/history.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

void cfs_cluster_set_map(struct cfs_cluster_node *n, struct cfs_map *map)
{
	if (cfs_map_feed_init(map, n->host->map))
		cfs_warn("out of memory: this node cannot pass on the cluster map");
	cfs_map_put(n->host->map);
	n->host->map = cfs_map_get(map);
	cfs_service_set_map(n->host->service, map);
	if (n->recovery && cfs_recovery_set_map(n->recovery, map))
		cfs_host_fail(n->host, -ENOMEM, "cannot follow the cluster map");
}

int cfs_cluster_load_map(struct cfs_cluster_node *n)
{
	struct cfs_map *map = NULL;
	const char *why = "";
	const int rc = cfs_meta_map(n->root->meta, &map, &why);

	cfs_migration_observe(n);
	if (rc == -ENOENT)
		return 0;
	if (rc) {
		cfs_err("the cluster map in the state is malformed: %s", why);
		return rc;
	}
	cfs_cluster_set_map(n, map);
	cfs_map_put(map);
	return 0;
}

/* what nobody could apply must not get into the log: it would be there for ever */
static bool is_sound(const struct cfs_map *base, const void *bytes, size_t len)
{
	struct cfs_map *map = NULL;
	const char *why = "out of memory";
	bool sound = !cfs_map_apply(base, bytes, len, &map, &why);

	if (!sound)
		cfs_err("a new cluster map is not used: %s", why);
	cfs_map_put(map);
	return sound;
}

static struct cfs_log_rec bare_record(uint16_t opcode)
{
	return (struct cfs_log_rec){ .opcode = cfs_cpu_to_le16(opcode),
				     .slot = cfs_cpu_to_le32(CFS_SLOT_NONE) };
}

static int propose(struct cfs_cluster_node *n, const struct cfs_map_bytes *bytes,
		   enum cfs_level level, bool requires_encryption, uint64_t *ret_index)
{
	const size_t body = bytes->len;
	/* It may be this leader's first entry, which has to record the gap before it: see history.h. */
	const bool noop = !cfs_shard_is_leader(n->root->shard);
	const uint16_t records = 1 + noop + requires_encryption;
	size_t len = cfs_align_up(
		sizeof(struct cfs_log_hdr) + records * sizeof(struct cfs_log_rec) + body, 8);
	struct cfs_log_rec *rec, *last;
	struct cfs_log_hdr *hdr;
	uint8_t *buf;
	int rc;

	if (len > CFS_LOG_ENTRY_MAX)
		return -E2BIG;
	buf = calloc(1, len);
	if (!buf)
		return -ENOMEM;
	hdr = (struct cfs_log_hdr *)(void *)buf;
	hdr->magic = cfs_cpu_to_le32(CFS_LOG_MAGIC);
	hdr->version = cfs_cpu_to_le16(cfs_level_log_version(level));
	hdr->n = cfs_cpu_to_le16(records);
	cfs_log_hdr_stamp(hdr, cfs_clock_real_ns(n->host->p.clock),
			  cfs_meta_time_ns(n->root->meta));
	rec = (struct cfs_log_rec *)(void *)(buf + sizeof(*hdr));
	rec->opcode = cfs_cpu_to_le16(CFS_LOG_MAP);
	rec->body_len = cfs_cpu_to_le32((uint32_t)body);
	rec->slot = cfs_cpu_to_le32(CFS_SLOT_NONE);
	memcpy(rec + 1, bytes->data, body);
	last = (struct cfs_log_rec *)(void *)(buf + len);
	if (noop)
		*--last = bare_record(CFS_LOG_NOOP);
	if (requires_encryption)
		*--last = bare_record(CFS_LOG_REQUIRE_ENCRYPTION);
	rc = is_sound(n->host->map, rec + 1, body) ?
		     cfs_raft_log_propose(n->root->raft, buf, len, ret_index) :
		     -EINVAL;
	free(buf);
	return rc;
}

int cfs_cluster_propose_map(struct cfs_cluster_node *n, const struct cfs_map *map,
			    enum cfs_level level, uint64_t *ret_index)
{
	struct cfs_map_bytes *bytes = cfs_map_pack(n->host->map, map);
	const bool requires_encryption = cfs_encryption_is_due(n, map);
	const int rc = bytes ? propose(n, bytes, level, requires_encryption, ret_index) : -ENOMEM;

	cfs_map_bytes_put(bytes);
	return rc;
}

/*
 * Raft made us leader: the shard becomes leader when the map is right, so that no client sees a
 * wrong one, and when the state is migrated
 */
static void lead(struct cfs_cluster_node *n)
{
	int rc;

	if (!n->root->raft_leads || cfs_shard_is_leader(n->root->shard))
		return;
	n->host->why[0] = 0;
	rc = cfs_membership_update(n->membership);
	if (rc == -EAGAIN)
		return; /* again when it has been applied, or more has been heard of the others */
	if (rc) {
		cfs_host_fail(n->host, rc,
			      n->host->why[0] ? n->host->why : "cannot store the cluster map");
		return;
	}
	if (cfs_recovery_lead(n->recovery, n->root->meta, n->root->shard, n->host->map))
		cfs_host_fail(n->host, -ENOMEM, "cannot follow the cluster map");
	else
		n->hooks->lead(n->arg);
}

void cfs_cluster_look_at_map(struct cfs_cluster_node *n)
{
	if (!n->root->raft_leads || n->host->phase != CFS_HOST_SERVING)
		return;
	if (cfs_shard_is_leader(n->root->shard))
		(void)cfs_membership_update(n->membership); /* else at the next look */
	else
		lead(n);
}

int cfs_cluster_applied(struct cfs_cluster_node *n, uint64_t index, uint16_t opcode)
{
	int rc = opcode == CFS_LOG_MAP ? cfs_cluster_load_map(n) : 0;

	if (!rc && n->root->raft_leads)
		rc = cfs_coordinator_applied(n->coordinator);
	cfs_cluster_s3_applied(n);
	if (n->membership->proposed_index && index >= n->membership->proposed_index) {
		n->membership->proposed_index = 0;
		if (!rc)
			lead(n);
	}
	return rc;
}

void cfs_cluster_leadership(struct cfs_cluster_node *n)
{
	cfs_membership_reset(n->membership);
	if (n->root->raft_leads) {
		const int rc = cfs_coordinator_lead(n->coordinator);

		cfs_recovery_elected(n->recovery, n->host->map);
		if (rc)
			cfs_host_fail(n->host, rc, "cannot read the shard table");
		else
			lead(n);
	} else if (cfs_shard_is_leader(n->root->shard)) {
		cfs_recovery_resign(n->recovery);
	}
}
