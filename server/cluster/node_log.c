/* SPDX-License-Identifier: MIT */
/*
 * node_log.c - between Raft and the shard: entries to apply, leadership, the cluster
 * map. See node_i.h.
 */
#include "server/cluster/node_i.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/file.h"
#include "server/cluster/capacity.h"
#include "server/cluster/node_checkpoint.h"

#define FULL_PROBE_NS	(200 * CFS_NSEC_PER_MSEC)
#define FULL_WARN_NS	(60 * CFS_NSEC_PER_SEC)
#define GRACE_DEAD_MS	60000u		/* objects outlive their files: somebody may be reading */

/* ---- the cluster map ------------------------------------------------------------------------- */

int cfs_node_load_map(struct cfs_node *n)
{
	struct cfs_map *map = NULL;
	const char *why = "";
	uint32_t len = 0;
	void *copy;
	int rc;

	rc = cfs_meta_map(n->meta, n->scratch, &len);
	if (rc == -ENOENT)
		return 0;
	if (!rc)
		rc = cfs_map_decode(n->scratch, len, &map, &why);
	if (rc) {
		cfs_err("the cluster map in the state is malformed: %s", why);
		return rc;
	}
	copy = malloc(len);
	if (!copy) {
		cfs_map_free(map);
		return -ENOMEM;
	}
	memcpy(copy, n->scratch, len);
	if (n->map && !cfs_map_same_groups(n->map, map))
		cfs_node_refill_again(n);
	cfs_map_free(n->map);
	free(n->map_bytes);
	n->map = map;
	n->map_bytes = copy;
	n->map_len = len;
	return 0;
}

/* what nobody could apply must not get into the log: it would be there for ever */
static bool is_sound(const void *bytes, size_t len)
{
	struct cfs_map *map = NULL;
	const char *why = "out of memory";
	bool sound = !cfs_map_decode(bytes, len, &map, &why);

	if (!sound)
		cfs_err("a new cluster map is not used: %s", why);
	cfs_map_free(map);
	return sound;
}

static int propose_map(struct cfs_node *n, const struct cfs_map *map)
{
	size_t body = cfs_map_size(map);
	size_t len =
		cfs_align_up(sizeof(struct cfs_log_hdr) + sizeof(struct cfs_log_rec) + body, 8);
	uint64_t ns = cfs_clock_real_ns(n->p.clock), last;
	struct cfs_log_rec *rec;
	struct cfs_log_hdr *hdr;
	uint8_t *buf;
	int rc;

	buf = calloc(1, len);
	if (!buf)
		return -ENOMEM;
	/* time stamps never go back from entry to entry, whatever our clock says */
	last = cfs_le64_to_cpu(n->log_time.sec) * CFS_NSEC_PER_SEC +
	       cfs_le32_to_cpu(n->log_time.nsec);
	ns = cfs_max(ns, last + 1);
	hdr = (struct cfs_log_hdr *)(void *)buf;
	hdr->magic = cfs_cpu_to_le32(CFS_LOG_MAGIC);
	hdr->version = cfs_cpu_to_le16(CFS_LOG_VERSION);
	hdr->n = cfs_cpu_to_le16(1);
	hdr->time.sec = cfs_cpu_to_le64(ns / CFS_NSEC_PER_SEC);
	hdr->time.nsec = cfs_cpu_to_le32((uint32_t)(ns % CFS_NSEC_PER_SEC));
	rec = (struct cfs_log_rec *)(void *)(buf + sizeof(*hdr));
	rec->opcode = cfs_cpu_to_le16(CFS_LOG_MAP);
	rec->body_len = cfs_cpu_to_le32((uint32_t)body);
	rec->slot = cfs_cpu_to_le32(CFS_SLOT_NONE);
	cfs_map_encode(map, rec + 1);
	rc = is_sound(rec + 1, body) ? cfs_raft_log_propose(n->raft, buf, len, &n->map_index) : -EINVAL;
	free(buf);
	return rc;
}

/*
 * 1: *ret_map is what should be there instead of the map we have; 0: nothing to change; or -errno
 */
static int better_map(struct cfs_node *n, struct cfs_map **ret_map)
{
	struct cfs_map *map;
	const char *why;
	int rc;

	if (n->map)
		rc = cfs_map_decode(n->map_bytes, n->map_len, &map, &why);
	else
		rc = cfs_node_members_first_map(n, &map);
	if (rc)
		return rc;
	rc = cfs_node_members_update(n, map);
	if (rc < 0 || (!rc && n->map)) {
		cfs_map_free(map);
		return rc;
	}
	map->epoch += n->map != NULL;
	*ret_map = map;
	return 1;
}

/*
 * Raft made us leader: the shard becomes leader when the map is right, so that no client sees a
 * wrong one
 */
static void lead(struct cfs_node *n)
{
	struct cfs_map *map = NULL;
	int rc;

	if (!n->raft_leads || n->map_index || cfs_shard_is_leader(n->shard))
		return;
	n->why[0] = 0;
	rc = better_map(n, &map);
	if (rc == -EAGAIN)
		return;			/* again when more has been heard of the others */
	if (rc == 1) {
		rc = propose_map(n, map);
		cfs_map_free(map);
		if (!rc || rc == -EBUSY)
			return;		/* again when it has been applied, or at the next look */
	}
	if (rc) {
		cfs_node_fail(n, rc, n->why[0] ? n->why : "cannot store the cluster map");
		return;
	}
	cfs_info("leading shard 0 in term %" PRIu64, n->raft_term);
	cfs_shard_become_leader(n->shard, n->raft_term);
}

int cfs_node_change_map(struct cfs_node *n, const struct cfs_map *map)
{
	int rc = n->map_index ? -EAGAIN : propose_map(n, map);

	return rc == -EBUSY || rc == -ENOTCONN ? -EAGAIN : rc;
}

void cfs_node_look_at_map(struct cfs_node *n)
{
	struct cfs_map *map = NULL;

	if (!n->raft_leads || n->map_index || n->phase != NODE_SERVING)
		return;
	if (!cfs_shard_is_leader(n->shard)) {
		lead(n);
		return;
	}
	if (better_map(n, &map) != 1)
		return;
	if (propose_map(n, map))	/* too much is on its way: the next look */
		n->map_index = 0;
	cfs_map_free(map);
}

/* ---- what Raft calls ------------------------------------------------------------------------- */

static int on_apply(void *arg, uint64_t index, const void *entry, size_t len)
{
	struct cfs_node *n = arg;
	struct cfs_log_hdr hdr;
	struct cfs_log_rec rec;
	int rc;

	rc = cfs_shard_apply(n->shard, index, entry, len);
	/* LMDB reports a short write as EIO */
	if (rc == -EDQUOT || (rc == -EIO && cfs_fs_is_full(n->shard_dir)))
		return -ENOSPC;
	if (rc)
		return rc;
	cfs_node_settle_soon(n);
	if (len >= sizeof(hdr)) {
		memcpy(&hdr, entry, sizeof(hdr));
		n->log_time = hdr.time;
	}
	if (len >= sizeof(hdr) + sizeof(rec)) {
		memcpy(&rec, (const uint8_t *)entry + sizeof(hdr), sizeof(rec));
		if (cfs_le16_to_cpu(rec.opcode) == CFS_LOG_MAP)
			rc = cfs_node_load_map(n);
	}
	cfs_node_refill_applied(n, entry, len);
	cfs_destage_kick(n->destage);
	if (n->map_index && index >= n->map_index) {
		n->map_index = 0;
		if (!rc)
			lead(n);
	}
	return rc;
}

static bool has_space(void *arg)
{
	struct cfs_node *n = arg;
	bool was_full = n->state_full;
	uint64_t now;

	if (!was_full && cfs_meta_room(n->meta))
		return true;
	now = cfs_clock_boot_ns(n->p.clock);
	if (was_full && now - n->state_probed_ns < FULL_PROBE_NS)
		return false;
	n->state_probed_ns = now;
	n->state_full = !was_full || !cfs_meta_room(n->meta);
	if (!n->state_full) {
		cfs_info("state directory %s has free space again", n->state_dir);
	} else if (!was_full || now - n->state_warned_ns > FULL_WARN_NS) {
		cfs_err("state directory %s is full: the metadata cannot grow on this server until space is freed there", n->state_dir);
		n->state_warned_ns = now;
	}
	return !n->state_full;
}

static void on_leader(void *arg, bool leading, uint64_t term)
{
	struct cfs_node *n = arg;

	n->raft_leads = leading;
	n->raft_term = term;
	n->map_index = 0;
	if (leading) {
		lead(n);
	} else if (cfs_shard_is_leader(n->shard)) {
		cfs_warn("no longer leading shard 0");
		cfs_shard_lost_leadership(n->shard);
	}
}

/* several sparse targets on one file system: each counts on the room below, but it is there once. Bytes counted twice */
static uint64_t counted_twice(const struct cfs_store_stat *st, unsigned n)
{
	uint64_t twice = 0;

	for (unsigned i = 0; i < n; i++) {
		uint64_t sum = 0;
		bool first = true;

		if (!st[i].below_missing)
			continue;
		for (unsigned k = 0; k < n; k++) {
			if (!st[k].below_missing || st[k].below != st[i].below)
				continue;
			first = first && k >= i;
			sum += cfs_min(st[k].free_bytes, st[k].below_free);
		}
		if (first && sum > st[i].below_free)
			twice += sum - st[i].below_free;
	}
	return twice;
}

static void space(void *arg, uint64_t *ret_total, uint64_t *ret_free)
{
	uint64_t total = 0, free_bytes = 0, twice, replicas;
	struct cfs_store_stat st[CFS_NODE_TARGETS_MAX];
	struct cfs_node *n = arg;
	struct cfs_meta_stat m;
	unsigned used = 0;
	bool outgrown;

	if (!cfs_meta_stat(n->meta, &m))
		cfs_node_keep_room(n, m.db_bytes);
	cfs_store_stat(n->targets[0].store, &st[0]);
	outgrown = st[0].kept_room_missing;	/* others may have room, but the state has its checkpoints there */
	for (unsigned i = 0; i < n->n_targets; i++) {
		if (n->map && !cfs_map_target(n->map, n->targets[i].id))
			continue;	/* nothing is written there */
		cfs_store_stat(n->targets[i].store, &st[used]);
		total += st[used].total_bytes;
		free_bytes += st[used++].free_bytes;
	}
	cfs_node_members_space(n, &total, &free_bytes);
	twice = counted_twice(st, used);
	free_bytes = free_bytes > twice ? free_bytes - twice : 0;
	if (outgrown)
		free_bytes = 0;
	replicas = n->map ? n->map->replicas : 1;
	*ret_total = total / replicas;
	*ret_free = cfs_min(free_bytes / replicas, cfs_node_capacity(n));
}

int cfs_node_make_shard(struct cfs_node *n)
{
	struct cfs_shard_params p = {
		.clock = n->p.clock,
		.meta = n->meta,
		.log_ops = &cfs_raft_log_ops,
		.log = n->raft,
		.lease_ms = n->p.lease_ms,
		.grace_dead_ms = GRACE_DEAD_MS,
		.space = space,
		.delete_objects = cfs_node_delete_objects,
		.proposed = cfs_node_proposed,
		.making_room = cfs_node_making_room,
		.arg = n,
	};

	return cfs_shard_create(&p, &n->shard);
}

static void on_send(void *arg, struct cfs_raft_out *out)
{
	struct cfs_node *n = arg;

	cfs_peer_post(n->peers, out->addr, CFS_OP_RAFT, out->body, out->body_len, out->payload,
		      out->payload_len);
}

static void on_failed(void *arg, int err, const char *why)
{
	cfs_node_fail(arg, err, why);
}

const struct cfs_raft_user cfs_node_raft_user = {
	.apply = on_apply,
	.leader = on_leader,
	.checkpoint = cfs_node_on_checkpoint,
	.checkpointed = cfs_node_on_checkpointed,
	.install = cfs_node_on_install,
	.installed = cfs_node_on_installed,
	.install_aborted = cfs_node_on_install_aborted,
	.has_space = has_space,
	.send = on_send,
	.failed = on_failed,
};
