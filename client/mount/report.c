// SPDX-License-Identifier: MIT
/* report.c - see report.h. */
#include "client/bpf/accel.h"
#include "client/mount/atime_state.h"
#include "client/mount/report.h"

#include "base/escape.h"
#include "base/obstacle.h"
#include "client/bpf/bpf_maps.h"
#include "client/bpf/state.h"
#include "client/core/client.h"
#include "client/core/placement.h"
#include "client/data/data.h"
#include "client/data/data_sync.h"
#include "client/fs/intents.h"
#include "client/fs/parts.h"
#include "client/fuse/kernel.h"
#include "client/fuse/snapshot/frozen.h"
#include "client/fuse/snapshot/node_handles.h"
#include "client/mount/mount.h"
#include "client/mount/state.h"
#include "client/mount/tiers.h"
#include "client/transport/opstat.h"
#include "client/transport/state.h"
#include "client/transport/transport.h"
#include "rpc/opname.h"

#include <jansson.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define AWAITED_LISTED_MAX 16u

static void put(json_t *o, const char *key, uint64_t v)
{
	json_object_set_new(o, key, json_integer((json_int_t)v));
}

static uint64_t load(const uint64_t *counter)
{
	return __atomic_load_n(counter, __ATOMIC_RELAXED);
}

static json_t *counters(const uint64_t *v, const char *(*name)(uint32_t op, char buf[16]), uint32_t n)
{
	json_t *o = json_object();
	char buf[16];

	for (uint32_t i = 0; i < n; i++) {
		uint64_t count = __atomic_load_n(&v[i], __ATOMIC_RELAXED);

		if (count)
			put(o, name(i, buf), count);
	}
	return o;
}

static json_t *cache_state(struct cfs_client *c)
{
	json_t *o = json_object();
	struct cfs_dcache_stat st;

	cfs_dcache_stat(c->dcache, &st);
	put(o, "directories", st.dirs);
	put(o, "names", st.names);
	put(o, "attributes", st.attrs);
	put(o, "evictions", st.evictions);
	put(o, "refused", st.refused);
	put(o, "lookups_answered", load(&c->n.dc_lookup));
	put(o, "absent_answered", load(&c->n.dc_negative));
	put(o, "getattrs_answered", load(&c->n.dc_getattr));
	put(o, "setattrs_answered", load(&c->n.dc_setattr));
	put(o, "xattrs_answered", load(&c->n.dc_xattr));
	return o;
}

static json_t *data_state(struct cfs_client *c)
{
	json_t *o = json_object();
	struct cfs_data_stat st;

	if (!cfs_has_data(c))
		return o;
	cfs_data_stat(c, &st);
	put(o, "inodes", st.inodes);
	put(o, "cached_bytes", st.cached_bytes);
	put(o, "dirty_bytes", st.dirty_bytes);
	put(o, "reads_cache", st.reads_cache);
	put(o, "reads_net", st.reads_net);
	put(o, "reads_degraded", st.reads_degraded);
	put(o, "read_net_bytes", st.bytes_read_net);
	put(o, "reads_local", st.reads_local);
	put(o, "read_local_bytes", st.bytes_read_local);
	put(o, "reads_pipelined", st.reads_pipelined);
	put(o, "read_ahead_bytes", st.bytes_read_ahead);
	put(o, "read_ahead_used_bytes", st.bytes_read_ahead_used);
	put(o, "read_nvme_bytes", st.bytes_read_nvme);
	put(o, "local_mismatches", st.local_mismatches);
	put(o, "kept_bytes", st.bytes_kept);
	put(o, "restored_bytes", st.bytes_restored);
	put(o, "written_net_bytes", st.bytes_written_net);
	put(o, "written_zero_copy_bytes", st.bytes_sent_in_place);
	put(o, "flushes", st.flushes);
	put(o, "writes_through", st.writes_through);
	put(o, "writes_in_ranges", st.writes_in_ranges);
	put(o, "writes_uncached", st.writes_uncached);
	put(o, "files_recovered", st.files_recovered);
	put(o, "files_lost", st.files_lost);
	put(o, "cache_disk_bytes", st.cache_disk_bytes);
	put(o, "commits", st.commits);
	put(o, "commit_items", st.commit_items);
	put(o, "backing_files", st.backing_files);
	put(o, "backing_refreshes", st.backing_refreshes);
	put(o, "backing_scanned_bytes", st.backing_scanned_bytes);
	return o;
}

static json_t *opens_state(struct cfs_client *c)
{
	json_t *o = json_object();

	put(o, "passthrough", load(&c->n.opens_passthrough));
	put(o, "cached", load(&c->n.opens_cached));
	put(o, "direct", load(&c->n.opens_direct));
	if (cfs_client_opens(c))
		put(o, "bpf", cfs_accel_opens(c));
	return o;
}

static json_t *passthrough_opens(struct cfs_client *c)
{
	struct cfs_data_stat st = { 0 };
	json_t *o = json_object();

	if (cfs_has_data(c))
		cfs_data_stat(c, &st);
	put(o, "scratch", __atomic_load_n(&c->pass.opens, __ATOMIC_RELAXED));
	put(o, "gate", st.opens_gate);
	put(o, "cto", st.opens_cto);
	put(o, "immutable", st.opens_immutable);
	return o;
}

static json_t *lease_state(struct cfs_client *c)
{
	json_t *o = json_object();

	put(o, "breaks", load(&c->n.breaks));
	put(o, "break_items", load(&c->n.break_items));
	put(o, "asks", load(&c->n.asks));
	put(o, "reclaims", load(&c->n.reclaims));
	put(o, "inval_entry", load(&c->n.inval_entry));
	put(o, "inval_inode", load(&c->n.inval_inode));
	put(o, "inc_epoch", load(&c->n.inc_epoch));
	put(o, "inval_late", load(&c->n.inval_late));
	put(o, "grown", load(&c->n.grown));
	put(o, "writes_repaired", load(&c->n.writes_repaired));
	put(o, "writes_refused", load(&c->n.writes_refused));
	put(o, "thread_waits_expired", load(&c->n.thread_waits_expired));
	put(o, "access_refresh_failed", load(&c->n.access_refresh_failed));
	put(o, "owner_checks", load(&c->n.owner_checks));
	return o;
}

static void put_counter(void *arg, const char *name, uint64_t v)
{
	put(arg, name, v);
}

json_t *cfs_report_tiers(struct cfs_client *c)
{
	static const char *const wants[] = { [CFS_TIER_WANT_AUTO] = "auto", [CFS_TIER_WANT_ON] = "on",
					     [CFS_TIER_WANT_OFF] = "off" };
	json_t *all = json_object();

	for (int i = 0; i < CFS_TIERS; i++) {
		const struct cfs_tier_ops *ops = cfs_all_tiers[i];
		json_t *o = json_object();
		struct cfs_tier t;

		cfs_tiers_get(c, i, &t);
		json_object_set_new(o, "state", json_string(cfs_tier_state_name(t.state)));
		if (i != CFS_TIER_PLAIN)
			json_object_set_new(o, "option", json_string(wants[t.want]));
		if (t.why[0])
			json_object_set_new(o, "why", json_string(t.why));
		if (ops->stat && t.state >= CFS_TIER_ON)
			ops->stat(c, put_counter, o);
		json_object_set_new(all, cfs_tier_name(i), o);
	}
	return all;
}

static json_t *bpf_state(struct cfs_client *c)
{
	const char *dir = c->bpf->maps ? cfs_bpf_maps_dir(c->bpf->maps) : NULL;
	json_t *o = json_object();

	/* either there are tables, or there is a reason why not */
	if (c->bpf->why[0] || !dir)
		json_object_set_new(o, "why", json_string(c->bpf->why));
	else
		json_object_set_new(o, "tables", json_string(dir));
	if (dir)
		json_object_set_new(o, "maps", json_sprintf("%s/maps", dir));
	return o;
}

static json_t *syncfs_state(const struct cfs_client *c, const struct cfs_mount_opts *mo)
{
	const char *why = mo->syncfs == CFS_TIER_WANT_OFF ? "off by option" : c->mount->syncfs_why[0] ? c->mount->syncfs_why : "not a fuseblk mount";

	return json_pack("{s:b, s:s*}", "durable", c->fs->has_syncfs, "why", c->fs->has_syncfs ? NULL : why);
}

static json_t *snapshot_state(const struct cfs_client *c)
{
	const struct cfs_frozen *frozen = cfs_frozen_of(c);

	return json_pack("{s:b, s:s*, s:i, s:b}", "opens_declined", frozen != NULL, "why", c->mount->opens_why, "handles",
			 frozen ? (int)cfs_node_handles_count(frozen->handles) : 0,
			 "deleted", frozen && __atomic_load_n(&frozen->deleted, __ATOMIC_RELAXED));
}

static json_t *nowsync_state(const struct cfs_client *c)
{
	json_t *o = json_object();
	uint64_t pending, unreported;

	cfs_intents_unstored(c, &pending, &unreported);
	json_object_set_new(o, "enabled", json_boolean(c->o.nowsync));
	json_object_set_new(o, "by_volume", json_boolean(!c->o.nowsync && cfs_intents_enabled(c)));
	put(o, "operations", load(&c->n.intents));
	put(o, "pending", pending);
	put(o, "lost", load(&c->n.intents_lost));
	put(o, "recalls", load(&c->n.delegation_recalls));
	return o;
}

static json_t *cluster_id(const struct cfs_client *c)
{
	char hex[2 * sizeof(c->cluster) + 1];

	for (size_t i = 0; i < sizeof(c->cluster); i++)
		snprintf(hex + 2 * i, 3, "%02x", c->cluster[i]);
	return json_sprintf("%.8s-%.4s-%.4s-%.4s-%s", hex, hex + 8, hex + 12, hex + 16, hex + 20);
}

static void add_links(struct cfs_client *c, json_t *doc)
{
	struct cfs_link_census *census = calloc(1, sizeof(*census));

	if (!census)
		return;
	cfs_link_table_visit(&c->nodes.links, cfs_link_census_add, census);
	cfs_link_census_json(census, doc);
	free(census);
}

static void put_session(json_t *o, const struct cfs_mds *m)
{
	static const char *const states[] = { "opening", "live", "lost", "closed", "unused" };
	uint64_t now = cfs_boot_ns(), deadline;

	json_object_set_new(o, "leader", json_string(m->c->nodes.addr[__atomic_load_n(&m->leader, __ATOMIC_RELAXED)]));
	json_object_set_new(o, "state", json_string(states[cfs_mds_state(m)]));
	put(o, "session", cfs_mds_session(m));
	put(o, "leader_epoch", __atomic_load_n(&m->leader_epoch, __ATOMIC_RELAXED));
	put(o, "lease_ms", __atomic_load_n(&m->lease_ms, __ATOMIC_RELAXED));
	deadline = __atomic_load_n(&m->deadline_ns, __ATOMIC_RELAXED);
	put(o, "lease_left_ms", deadline > now ? (deadline - now) / CFS_NSEC_PER_MSEC : 0);
	json_object_set_new(o, "caching", json_boolean(cfs_mds_caching(m)));
}

static json_t *shards(struct cfs_client *c)
{
	json_t *all = json_array();

	for (struct cfs_mds *m = c->mds; m; m = cfs_mds_next(m)) {
		json_t *o;

		if (cfs_mds_state(m) == CFS_SESS_UNUSED)
			continue;
		o = json_object();
		put(o, "shard", m->shard);
		put_session(o, m);
		json_object_set_new(o, "responsive", json_boolean(cfs_mds_responsive(m)));
		json_array_append_new(all, o);
	}
	return all;
}

static json_t *storage_wait(struct cfs_client *c)
{
	struct cfs_awaited_target awaited[AWAITED_LISTED_MAX];
	const unsigned count = cfs_client_awaited_targets(c, awaited, AWAITED_LISTED_MAX);
	const bool writes = cfs_stall_is_on(c, CFS_STALL_WRITE) || cfs_client_writes_wait(c);
	const bool reads = cfs_stall_is_on(c, CFS_STALL_READ);
	json_t *targets = json_array();

	for (unsigned i = 0; (reads || writes) && i < cfs_min(count, AWAITED_LISTED_MAX); i++)
		json_array_append_new(targets, json_pack("{s:I, s:s}", "id", (json_int_t)awaited[i].id, "address",
							 c->nodes.addr[awaited[i].node]));
	return json_pack("{s:b, s:b, s:o, s:I}", "reads", reads, "writes", writes, "targets", targets, "targets_omitted",
			 (json_int_t)(reads || writes ? count - json_array_size(targets) : 0));
}

/* JSON cannot hold a path that is not UTF-8. */
static json_t *path_json(const char *path)
{
	char escaped[PATH_MAX];

	return json_string(path) ?: json_string(cfs_escape(path, escaped, sizeof(escaped)));
}

json_t *cfs_report(struct cfs_client *c, const struct cfs_mount_opts *mo)
{
	struct cfs_transport_stat ts = { 0 };
	json_t *o = json_object(), *servers = json_array();

	for (unsigned i = 0; i < c->nodes.n_servers; i++)
		json_array_append_new(servers, json_string(c->nodes.addr[i]));
	json_object_set_new(o, "mountpoint", path_json(mo->mountpoint));
	put(o, "pid", (uint64_t)getpid());
	json_object_set_new(o, "cluster", cluster_id(c));
	json_object_set_new(o, "servers", servers);
	put_session(o, &c->mds[0]);
	json_object_set_new(o, "shards", shards(c));
	json_object_set_new(o, "tls", cfs_creds_json(cfs_client_link(c)->creds));
	put(json_object_get(o, "tls"), "denied", load(&c->n.denied));
	put(o, "map_epoch", cfs_client_map_epoch(c));
	json_object_set_new(o, "deposed", json_boolean(cfs_client_is_deposed(c)));
	json_object_set_new(o, "hard", json_boolean(!c->o.softerr));
	if (c->requests->transport)
		cfs_transport_stat(c->requests->transport, &ts);
	put(o, "workers", ts.workers);
	put(o, "workers_idle", ts.idle);
	put(o, "overflowed", ts.overflowed);
	json_object_set_new(o, "fuse", counters(c->n.fuse, cfs_opstat_name, CFS_FUSE_OPS_MAX));
	json_object_set_new(o, "requests", counters(c->n.rpc, cfs_op_name, CFS_RPC_OPS_MAX));
	put(o, "connects", load(&c->n.reconnects));
	put(o, "connections_lost", load(&c->n.connections_lost));
	put(o, "retries", load(&c->n.retries));
	put(o, "batches", load(&c->n.batches));
	put(o, "parked", load(&c->n.parked));
	put(o, "forsaken", load(&c->n.forsaken));
	put(o, "sessions_lost", load(&c->n.sessions_lost));
	json_object_set_new(o, "cache", cache_state(c));
	json_object_set_new(o, "leases", lease_state(c));
	json_object_set_new(o, "data", data_state(c));
	if (cfs_has_data(c))
		json_object_set_new(o, "cachedir", path_json(cfs_data_cache_path(c)));
	json_object_set_new(o, "opens", opens_state(c));
	json_object_set_new(o, "passthrough_opens", passthrough_opens(c));
	json_object_set_new(o, "nowsync", nowsync_state(c));
	json_object_set_new(o, "atime", cfs_mount_atime_json(c));
	json_object_set_new(o, "tiers", cfs_report_tiers(c));
	json_object_set_new(o, "syncfs", syncfs_state(c, mo));
	if (c->mount->shows_snapshot)
		json_object_set_new(o, "snapshot", snapshot_state(c));
	json_object_set_new(o, "callers", json_pack("{s:s*}", "why", cfs_callers_obstacle()));
	json_object_set_new(o, "options", cfs_mount_client_options(mo, false));
	json_object_set_new(o, "bpf", bpf_state(c));
	json_object_set_new(o, "unreachable", cfs_reach_json(c));
	json_object_set_new(o, "storage_wait", storage_wait(c));
	add_links(c, o);
	return o;
}
