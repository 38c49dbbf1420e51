// SPDX-License-Identifier: MIT
/* metrics.c - see metrics.h. */
#include "server/node/metrics.h"

#include "base/base.h"
#include "obs/http.h"
#include "obs/latency.h"
#include "obs/prom.h"
#include "ring/loop.h"
#include "server/node/node.h"
#include "server/node/overview.h"
#include "server/web/assets.h"
#include "server/node/usage.h"
#include "base/cond.h"

#include <errno.h>
#include <jansson.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define WAIT_S 2	/* for the loop, which may be busy */

struct cfs_server_metrics {
	struct cfs_loop *loop;
	struct cfs_http *http;
	pthread_mutex_t lock;
	pthread_cond_t done;
	char *(*wanted)(struct cfs_node *node, bool with_jobs);	/* makes the document that is waited for */
	bool stopping;
	char *status;			/* what the loop's thread made; taken by the page's */
};

#define COUNTER CFS_PROM_COUNTS
#define GAUGE CFS_PROM_GAUGES

static const struct cfs_prom_row rows[] = {
	GAUGE("node.state", "server_serving", "1 while the node runs and is part of a quorum.", .is = "serving"),
	GAUGE("health.state", "health_ok", "1 while the cluster is known to be healthy.", .is = "healthy"),
	GAUGE("health.state", "health_unavailable", "1 without a quorum, or while objects are unreachable and none is lost.",
	      .is = "unavailable"),
	GAUGE("health.counting", "health_counting", "1 while the object counts are out of date."),
	GAUGE("health.servers_down", "health_servers_down", "Servers that do not answer the leader."),
	GAUGE("health.servers_lagging", "health_servers_lagging", "Followers that are behind in applying the log."),
	GAUGE("health.targets_down", "health_targets_down", "Targets that are down."),
	GAUGE("health.impaired.*", "health_impaired", "Drives, network ports, links and clocks that half work.", .labels = "kind"),
	GAUGE("health.objects.*", "health_objects", "Objects in the last scan.", .labels = "state"),
	GAUGE("health.replicas.*", "health_replicas", "Unusable replicas in the last scan.", .labels = "state"),
	GAUGE("health.tolerance.replicas", "tolerance_replicas", "Replicas of each replicated object."),
	GAUGE("health.tolerance.writes.*", "tolerance_writes", "Further failures that writes survive.",
	      .labels = "domain"),
	GAUGE("health.tolerance.data.*", "tolerance_data", "Further failures that lose no data.",
	      .labels = "domain"),
	GAUGE("health.tolerance.layouts.*.*.*", "tolerance_layout",
	      "Further failures that a layout survives.", .labels = "layout,of,domain"),
	GAUGE("health.tolerance.shards.*.*.*", "tolerance_shard",
	      "Further failures that a shard survives.", .labels = "shard,of,domain"),
	GAUGE("health.damaged_files", "health_damaged_files", "Files with a lost or unreachable object."),
	GAUGE("health.slow_operations.count", "health_slow_operations", "Requests that the leaders of all shards have held for 5 s."),
	GAUGE("health.recovery.done", "health_recovery_done_replicas", "Replicas that the current recovery has restored."),
	GAUGE("health.recovery.remaining", "health_recovery_remaining_replicas", "Replicas that it has yet to restore."),
	GAUGE("health.recovery.rebuild_remaining", "health_rebuild_remaining_replicas", "Those of them in groups with too few replicas."),
	GAUGE("health.recovery.rebuild_eta_ms", "health_rebuild_eta_seconds", "Estimated time until these are restored.", .scale = 0.001),
	GAUGE("health.recovery.eta_ms", "health_recovery_eta_seconds", "Estimated time until the recovery ends.", .scale = 0.001),
	GAUGE("health.backup_age_seconds", "meta_backup_age_seconds",
	      "Age of the last good metadata backup, of the shard where it is highest."),
	GAUGE("health.volumes.count", "volumes", "Volumes, including the root volume."),
	GAUGE("health.volumes.snapshots", "snapshots", "Snapshots of all shards."),
	GAUGE("health.volumes.snapshots_max", "snapshots_max", "The limit on the snapshots of one shard."),
	GAUGE("health.volumes.snapshots_fullest_shard", "snapshots_fullest_shard", "Snapshots of the shard that has most."),
	GAUGE("health.volumes.snapshots_missed", "snapshots_missed", "Schedules and volumes whose snapshot is late or missing."),
	GAUGE("health.volumes.snapshots_deleting", "snapshots_deleting", "Deleted snapshots that are being freed."),
	GAUGE("health.volumes.snapshot_bytes", "snapshot_bytes", "Data that only snapshots refer to."),
	GAUGE("health.volumes.trash_entries", "trash_entries", "Removed names in the trash."),
	GAUGE("health.volumes.trash_bytes", "trash_bytes", "Data of the files in the trash."),
	GAUGE("health.volumes.jobs", "volume_jobs", "Unfinished clones and removals of trees."),
	GAUGE("health.volumes.quotas", "quotas", "Directories, users and groups with a limit."),
	GAUGE("health.volumes.quotas_nearly_full", "quotas_nearly_full", "Those that use at least 90% of it."),
	GAUGE("health.mirrors.count", "mirrors", "Ends of mirrors in this cluster."),
	GAUGE("health.mirrors.failing", "mirrors_failing", "Ends with an error, or without an agent."),
	GAUGE("health.mirrors.lagging", "mirrors_lagging", "Ends with excessive lag."),
	GAUGE("health.mirrors.max_lag_seconds", "mirrors_max_lag_seconds", "The largest lag of any end."),
	GAUGE("node.uptime_ms", "server_uptime_seconds", "Since the process began.", .scale = 0.001),
	GAUGE("node.start_ms", "server_start_duration_seconds", "From the start to serving.", .scale = 0.001),
	GAUGE("node.connections", "server_connections", "Connections of clients and nodes."),
	GAUGE("node.ring.entries", "server_ring_entries", "Requests that the io_uring ring takes at once."),
	COUNTER("node.ring.grown", "server_ring_grown_total", "Times it became larger."),
	COUNTER("node.ring.shrunk", "server_ring_shrunk_total", "Times it became smaller again."),
	COUNTER("node.requests", "server_requests_total", "Requests that came."),
	COUNTER("node.refused", "server_requests_refused_total", "Of them, refused before they were looked at."),
	COUNTER("ops.*.errors", "server_request_errors_total", "Answered with an error.", .labels = "op"),
	GAUGE("tls.expires", "certificate_expiry_timestamp_seconds", "When its certificate expires."),
	GAUGE("raft.role", "raft_leader", "1 while this node leads.", .is = "leader"),
	GAUGE("raft.term", "raft_term", "The term of the Raft log."),
	GAUGE("raft.members", "raft_members", "Nodes of the Raft group."),
	GAUGE("raft.last_index", "raft_last_index", "The newest entry of the log."),
	GAUGE("raft.commit_index", "raft_commit_index", "The newest entry that is on a majority."),
	GAUGE("raft.applied_index", "raft_applied_index", "The newest entry that is applied."),
	GAUGE("raft.log_bytes", "raft_log_bytes", "Entries since the last checkpoint."),
	GAUGE("raft.journal_bytes", "raft_journal_bytes", "Journal on the device."),
	COUNTER("raft.proposals", "raft_proposals_total", "Entries proposed."),
	COUNTER("raft.writes", "raft_journal_writes_total", "Durable writes of the journal."),
	COUNTER("raft.checkpoints", "raft_checkpoints_total", "Checkpoints taken."),
	COUNTER("raft.journal_full", "raft_journal_full_total", "Times the journal had no room."),
	GAUGE("shard.sessions", "meta_sessions", "Mounts that have a session."),
	GAUGE("shard.dir_leases", "meta_directory_leases", "Leases on directories."),
	GAUGE("shard.file_leases", "meta_file_leases", "Leases on files."),
	GAUGE("shard.lease_bytes", "meta_lease_memory_bytes", "Memory of all leases."),
	COUNTER("shard.requests", "meta_requests_total", "Metadata requests."),
	COUNTER("shard.batches", "meta_batches_total", "Log entries made of them."),
	COUNTER("shard.batched_requests", "meta_batched_requests_total", "Requests in those entries."),
	COUNTER("shard.breaks_sent", "meta_recalls_total", "Recalls sent."),
	GAUGE("shard.leases_max", "meta_leases_limit", "Size of the lease table."),
	COUNTER("shard.leases_shed", "meta_leases_shed_total", "Leases taken from sessions beyond their share."),
	COUNTER("shard.asks_sent", "meta_questions_total", "Questions to holders of exclusive leases."),
	COUNTER("shard.fenced", "meta_sessions_fenced_total", "Sessions closed because they did not answer."),
	COUNTER("shard.replays", "meta_replays_total", "Requests that came again and had their first answer."),
	COUNTER("shard.waits", "meta_waits_total", "Requests that waited for another."),
	COUNTER("shard.request_waits.*", "meta_request_waits_total", "Times that requests waited.", .labels = "reason"),
	GAUGE("shard.lock_waiters", "meta_lock_waiters", "Requests that wait for a file lock."),
	GAUGE("shard.inodes", "meta_inodes", "Inodes."),
	GAUGE("shard.dirs", "meta_directories", "Directories."),
	GAUGE("shard.extents", "meta_extents", "Extents of files."),
	GAUGE("shard.data_bytes", "meta_data_bytes", "Bytes that files have."),
	GAUGE("shard.dead_objects", "meta_dead_objects", "Objects that wait to be deleted."),
	GAUGE("shard.orphans", "meta_orphans", "Files without a name that are open."),
	GAUGE("shard.db_bytes", "meta_db_bytes", "The metadata's working copy."),
	GAUGE("map.epoch", "map_epoch", "Epoch of the cluster map."),
	COUNTER("objects.writes", "object_writes_total", "Objects written."),
	COUNTER("objects.reads", "object_reads_total", "Reads of objects."),
	COUNTER("objects.received_bytes", "object_received_bytes_total", "Object data received."),
	COUNTER("objects.sent_bytes", "object_sent_bytes_total", "Object data sent."),
	COUNTER("compact.files", "compact_files_total", "Files looked at because their objects took much more room than their bytes."),
	COUNTER("compact.objects", "compact_objects_total", "Objects written with what was left of others."),
	COUNTER("compact.read_bytes", "compact_read_bytes_total", "Read for that."),
	COUNTER("compact.written_bytes", "compact_written_bytes_total", "Bytes of those objects."),
	COUNTER("compact.failures", "compact_failures_total", "Objects that could not be read or written."),
	COUNTER("scrub.objects", "scrub_objects_total", "Objects read to see whether they are whole."),
	COUNTER("scrub.bytes", "scrub_bytes_total", "Their bytes."),
	COUNTER("scrub.passes", "scrub_passes_total", "How often that got round."),
	GAUGE("scrub.lag_ms", "scrub_lag_seconds", "How far the slowest target's scrub is behind its schedule.", .scale = 0.001),
	GAUGE("scrub.late_targets", "scrub_late_targets", "Targets whose scrub is behind by more than a tenth of its period."),
	COUNTER("scrub.damaged", "scrub_damaged_total", "Copies found damaged by that."),
	COUNTER("scrub.mended", "scrub_mended_total", "Damaged copies made anew from others, also those that a client's read found."),
	GAUGE("s3.state", "s3_failing", "1 on the leader while requests to S3 fail.", .is = "failing"),
	GAUGE("s3.backlog_bytes", "s3_backlog_bytes", "Data that waits for upload."),
	GAUGE("s3.backlog_objects", "s3_backlog_objects", "Objects that wait for upload."),
	GAUGE("s3.flash_only_bytes", "s3_flash_only_bytes", "Data that is only on flash."),
	GAUGE("s3.cached_bytes", "s3_cached_bytes", "Data that is on flash and in S3."),
	GAUGE("s3.evicted_bytes", "s3_evicted_bytes", "Data that is only in S3."),
	GAUGE("s3.pinned_bytes", "s3_pinned_bytes", "Data that is pinned to flash."),
	GAUGE("s3.blobs.count", "s3_blobs", "Blobs in the bucket."),
	GAUGE("s3.blobs.bytes", "s3_blob_bytes", "Size of all blobs."),
	GAUGE("s3.blobs.damaged", "s3_damaged_blobs", "Missing or corrupt blobs that files refer to."),
	GAUGE("s3.recovery_point.age_seconds", "s3_recovery_point_age_seconds", "Age of the newest recovery point."),
	GAUGE("s3.recovery_point.current", "s3_recovery_point_current", "1 while it has all changes."),
	COUNTER("s3.activity.requests.*", "s3_requests_total", "Requests to S3, retries included.", .labels = "verb"),
	COUNTER("s3.activity.failed_requests", "s3_request_errors_total", "Requests to S3 that failed."),
	COUNTER("s3.activity.sent_bytes", "s3_sent_bytes_total", "Bytes sent to S3."),
	COUNTER("s3.activity.received_bytes", "s3_received_bytes_total", "Bytes received from S3."),
	COUNTER("s3_traffic.purposes.*.requests.*", "s3_purpose_requests_total", "Requests to S3 by purpose, retries included.",
		.labels = "purpose,verb"),
	COUNTER("s3_traffic.purposes.*.sent_bytes", "s3_purpose_sent_bytes_total", "Bytes sent to S3 by purpose.", .labels = "purpose"),
	COUNTER("s3_traffic.purposes.*.received_bytes", "s3_purpose_received_bytes_total", "Bytes received from S3 by purpose.",
		.labels = "purpose"),
	COUNTER("s3_traffic.throttled_requests", "s3_throttled_requests_total", "Requests that S3 answered with HTTP 429 or 503."),
	COUNTER("s3.activity.repacked_bytes", "s3_repacked_bytes_total", "Data moved out of sparse or damaged blobs."),
	COUNTER("s3.activity.promoted_bytes", "s3_promoted_bytes_total", "Data brought back to flash."),
	GAUGE("targets.*.state", "target_up", "0: degraded, its device is gone or was not there at the start.", .labels = "target",
	      .is = "up"),
	COUNTER("targets.*.requests.*.count", "target_requests_total", "Reads and writes that the device has completed.",
		.labels = "target,op"),
	COUNTER("targets.*.requests.*.total_us", "target_request_seconds_total", "The sum of their latencies.", .labels = "target,op",
		.scale = 1e-6),
	GAUGE("targets.*.waiting_ms", "target_oldest_request_seconds", "Age of the oldest request that the device has not completed.",
	      .labels = "target", .scale = 0.001),
	GAUGE("peers.*.answers", "link_up", "Whether the last probe of one of the 16 worst links was answered.", .labels = "peer"),
	GAUGE("peers.*.small_us", "link_small_round_trip_seconds", "Its round trip without a payload.", .labels = "peer", .scale = 1e-6),
	GAUGE("peers.*.large_us", "link_large_round_trip_seconds", "Its round trip with 128 KiB each way.", .labels = "peer",
	      .scale = 1e-6),
	GAUGE("peers.*.loss", "link_loss_ratio", "Packets of its last probes that were sent again.", .labels = "peer"),
	GAUGE("targets.*.total_bytes", "target_size_bytes", "Size of a target.", .labels = "target"),
	GAUGE("targets.*.free_bytes", "target_free_bytes", "Room left.", .labels = "target"),
	GAUGE("targets.*.kept_bytes", "target_kept_bytes", "Free, but kept for the cleaner and for a full target.", .labels = "target"),
	GAUGE("space.total_bytes", "space_total_bytes", "As df tells it."),
	GAUGE("space.free_bytes", "space_free_bytes", "As df tells it: what a write will get."),
	GAUGE("space.reserved_bytes", "space_reserved_bytes", "Reserved by fallocate and not yet written."),
	GAUGE("space.granted_bytes", "space_granted_bytes", "Granted to clients for dirty data."),
	GAUGE("targets.*.live_bytes", "target_live_bytes", "Objects that are referred to.", .labels = "target"),
	GAUGE("targets.*.dead_bytes", "target_dead_bytes", "Objects that are deleted and not yet cleaned.", .labels = "target"),
	GAUGE("targets.*.objects", "target_objects", "Objects.", .labels = "target"),
	GAUGE("targets.*.index_bytes", "target_index_memory_bytes", "Memory of the object index.", .labels = "target"),
	GAUGE("targets.*.segments_free", "target_segments_free", "Segments nothing is in.", .labels = "target"),
	COUNTER("targets.*.cleaned_segments", "target_segments_cleaned_total", "Segments cleaned.", .labels = "target"),
	COUNTER("targets.*.user_written_bytes", "target_user_written_bytes_total", "Bytes that were asked to be written.",
		.labels = "target"),
	COUNTER("targets.*.written_bytes", "target_written_bytes_total", "Bytes written to the device.", .labels = "target"),
	COUNTER("targets.*.journal_written_bytes", "target_journal_written_bytes_total", "Of them, journals.", .labels = "target"),
	COUNTER("targets.*.moved_bytes", "target_moved_bytes_total", "Of them, what cleaning moved.", .labels = "target"),
	GAUGE("targets.*.write_amplification", "target_write_amplification",
	      "Bytes written, but for journals, to each that was asked to be, since the start.", .labels = "target"),
	COUNTER("targets.*.checksum_errors", "target_checksum_errors_total", "Records that did not match their checksum.",
		.labels = "target"),
	COUNTER("targets.*.device.errors", "target_device_errors_total", "Requests to the device that failed.",
		.labels = "target"),
	COUNTER("targets.*.device.retries", "target_device_retries_total", "Requests to the device that were sent again.",
		.labels = "target"),
	COUNTER("targets.*.device.reset_waits", "target_device_reset_waits_total", "Requests that waited for a reset of the device.",
		.labels = "target"),
	GAUGE("targets.*.zones.active", "target_zones_active", "Zones that count against the most that the drive lets be active.",
	      .labels = "target"),
	COUNTER("targets.*.zones.resets", "target_zone_resets_total", "Zones that were reset.", .labels = "target"),
	GAUGE("targets.*.zones.failed", "target_zones_failed", "Zones that have turned read-only or offline.", .labels = "target"),
	GAUGE("targets.*.zones.retired", "target_zones_retired", "Of them, emptied and given up.", .labels = "target"),
	GAUGE("targets.*.zones.journal_lost", "target_journal_lost", "1 while part of the journal is in zones that are offline.",
	      .labels = "target"),
};

static void put_latencies(struct cfs_prom *p, json_t *ops)
{
	static const char metric[] = "claudefs_server_request_duration_seconds";
	const char *name;
	json_t *o;

	cfs_prom_head(p, metric, "histogram", "Requests of clients and nodes, from when one was read to when its answer was given to the network.");
	json_object_foreach(ops, name, o) {
		struct cfs_bpf_op op;

		cfs_latency_from_json(o, &op);
		cfs_latency_prom(p, metric, "", name, &op);
	}
}

static void put_quota(struct cfs_prom *p, const char *metric, json_t *quota, json_t *value)
{
	static const char *const keys[] = { "kind", "owner", "inode", "path" };
	char labels[1024] = "", number[24];

	for (size_t i = 0; i < CFS_ARRAY_SIZE(keys); i++) {
		json_t *label = json_object_get(quota, keys[i]);

		snprintf(number, sizeof(number), "%lld", (long long)json_integer_value(label));
		if (json_is_string(label) || json_is_integer(label))
			cfs_prom_label(labels, sizeof(labels), keys[i],
				       json_is_string(label) ? json_string_value(label) : number);
	}
	if (json_is_number(value))
		cfs_prom_line(p, metric, labels, json_number_value(value));
}

static void put_quotas(struct cfs_prom *p, json_t *volumes)
{
	static const struct cfs_prom_row columns[] = {
		GAUGE("used_bytes", "quota_used_bytes", "Data under one of the fullest quotas."),
		GAUGE("limit_bytes", "quota_limit_bytes", "Its limit on data, if it has one."),
		GAUGE("used_inodes", "quota_used_inodes", "Inodes under one of the fullest quotas."),
		GAUGE("limit_inodes", "quota_limit_inodes", "Its limit on inodes, if it has one."),
	};
	json_t *quotas = json_object_get(volumes, "fullest_quotas"), *quota;
	size_t i;

	for (size_t c = 0; json_array_size(quotas) && c < CFS_ARRAY_SIZE(columns); c++) {
		cfs_prom_head(p, columns[c].name, "gauge", columns[c].help);
		json_array_foreach(quotas, i, quota)
			put_quota(p, columns[c].name, quota, json_object_get(quota, columns[c].path));
	}
}

static void put_mirror(struct cfs_prom *p, const struct cfs_prom_row *column, json_t *end)
{
	const char *path, *role, *error;
	char labels[1024] = "", number[24];
	json_int_t inode;
	json_t *value;

	if (json_unpack(end, "{s:I, s:s, s:s, s:s, s:o}", "inode", &inode, "path", &path, "role", &role,
			"error", &error, column->path, &value))
		return;
	snprintf(number, sizeof(number), "%lld", (long long)inode);
	cfs_prom_label(labels, sizeof(labels), "inode", number);
	cfs_prom_label(labels, sizeof(labels), "path", path);
	if (json_is_string(value)) {
		cfs_prom_label(labels, sizeof(labels), "role", role);
		cfs_prom_label(labels, sizeof(labels), "error", error);
	}
	cfs_prom_line(p, column->name, labels,
		      json_is_number(value) ? json_number_value(value) : !json_is_false(value));
}

static void put_mirrors(struct cfs_prom *p, json_t *mirrors)
{
	static const struct cfs_prom_row columns[] = {
		GAUGE("role", "mirror_info", "1, with the role and the last error of a mirror's end."),
		GAUGE("lag_seconds", "mirror_lag_seconds", "Age of the replica's data."),
		GAUGE("interval_seconds", "mirror_interval_seconds", "Time between rounds."),
		GAUGE("failing", "mirror_failing", "Whether the end has an error or no agent."),
		GAUGE("lagging", "mirror_lagging", "Whether its lag is excessive."),
		GAUGE("paused", "mirror_paused", "Whether it is paused."),
		GAUGE("held_bytes", "mirror_held_bytes", "Data that only the end's own snapshots keep."),
		COUNTER("rounds", "mirror_rounds_total", "Complete rounds."),
		COUNTER("link_bytes", "mirror_link_bytes_total", "Traffic between the sites."),
	};
	json_t *ends = json_object_get(mirrors, "ends"), *end;
	size_t i;

	for (size_t c = 0; json_array_size(ends) && c < CFS_ARRAY_SIZE(columns); c++) {
		cfs_prom_head(p, columns[c].name, strstr(columns[c].name, "_total") ? "counter" : "gauge",
			      columns[c].help);
		json_array_foreach(ends, i, end)
			put_mirror(p, &columns[c], end);
	}
}

static void put_shards(struct cfs_prom *p, json_t *shards)
{
	static const struct cfs_prom_row columns[] = {
		GAUGE("up", "meta_shard_up", "Whether a metadata shard has a leader."),
		GAUGE("volumes", "meta_shard_volumes", "Volumes on it."),
		GAUGE("inodes", "meta_shard_inodes", "Inodes on it."),
		GAUGE("sessions", "meta_shard_sessions", "Clients that use it."),
		GAUGE("state_bytes", "meta_shard_state_bytes", "Size of its state."),
		GAUGE("requests", "meta_shard_requests_total", "Requests to its current leader."),
	};
	json_t *shard;
	size_t i;

	for (size_t c = 0; json_array_size(shards) && c < CFS_ARRAY_SIZE(columns); c++) {
		cfs_prom_head(p, columns[c].name, strstr(columns[c].name, "_total") ? "counter" : "gauge", columns[c].help);
		json_array_foreach(shards, i, shard) {
			const json_t *value = json_object_get(shard, columns[c].path);
			char labels[64] = "", id[24];

			snprintf(id, sizeof(id), "%lld", (long long)json_integer_value(json_object_get(shard, "id")));
			cfs_prom_label(labels, sizeof(labels), "shard", id);
			cfs_prom_line(p, columns[c].name, labels, json_is_true(value) ? 1 : json_number_value(value));
		}
	}
}

char *cfs_server_metrics_page(const char *status, size_t *ret_len)
{
	json_t *doc = json_loads(status, 0, NULL);
	struct cfs_prom p = { 0 };

	if (!doc)
		return NULL;
	cfs_prom_rows(&p, doc, rows, CFS_ARRAY_SIZE(rows), "");
	put_latencies(&p, json_object_get(doc, "ops"));
	put_quotas(&p, json_object_get(json_object_get(doc, "health"), "volumes"));
	put_mirrors(&p, json_object_get(json_object_get(doc, "health"), "mirrors"));
	put_shards(&p, json_object_get(json_object_get(doc, "health"), "shards"));
	cfs_usage_put_metrics(&p, json_object_get(doc, "load"));
	json_decref(doc);
	*ret_len = p.len;
	return p.text;
}

/* on the page's thread */
static char *fetch(struct cfs_server_metrics *m, char *(*make)(struct cfs_node *node, bool with_jobs))
{
	char *status;
	struct timespec until = cfs_cond_after(WAIT_S * 1000);
	bool left = true;

	pthread_mutex_lock(&m->lock);
	m->wanted = make;
	if (!m->stopping)
		cfs_loop_stop(m->loop); /* after wanted is set: whoever runs the loop looks at it when that returns */
	while (!m->status && !m->stopping && left)
		left = cfs_cond_wait(&m->done, &m->lock, &until);
	m->wanted = NULL;
	status = m->status;
	m->status = NULL;
	pthread_mutex_unlock(&m->lock);
	return status;
}

static char *page(void *arg, size_t *ret_len)
{
	char *status = fetch(arg, cfs_node_measurements);
	char *text = status ? cfs_server_metrics_page(status, ret_len) : NULL;

	free(status);
	return text;
}

static char *overview(void *arg, size_t *ret_len)
{
	char *text = fetch(arg, cfs_node_overview);

	*ret_len = text ? strlen(text) : 0;
	return text;
}

static const struct cfs_http_route routes[] = {
	{ "/metrics", CFS_HTTP_PROMETHEUS, page, NULL },
	{ "/", CFS_HTTP_PROMETHEUS, page, NULL },
	{ "/status", "text/html; charset=utf-8", NULL, cfs_web_html },
	{ "/status.css", "text/css; charset=utf-8", NULL, cfs_web_css },
	{ "/status.js", "text/javascript; charset=utf-8", NULL, cfs_web_js },
	{ "/status.json", "application/json", overview, NULL },
	{ 0 },
};

void cfs_server_metrics_serve(struct cfs_server_metrics *m, struct cfs_node *node, bool with_jobs)
{
	if (!m)
		return;
	pthread_mutex_lock(&m->lock);
	if (m->wanted && !m->status) {
		m->status = m->wanted(node, with_jobs);
		pthread_cond_signal(&m->done);
	}
	pthread_mutex_unlock(&m->lock);
}

int cfs_server_metrics_start(const char *address, uint16_t port, struct cfs_loop *loop, struct cfs_server_metrics **ret_m)
{
	struct cfs_server_metrics *m = calloc(1, sizeof(*m));
	int rc;

	if (!m)
		return -ENOMEM;
	m->loop = loop;
	pthread_mutex_init(&m->lock, NULL);
	cfs_cond_init(&m->done);
	rc = cfs_http_start(address, port, routes, m, &m->http);
	if (rc)
		cfs_server_metrics_stop(m);
	else
		*ret_m = m;
	return rc;
}

void cfs_server_metrics_stop(struct cfs_server_metrics *m)
{
	if (!m)
		return;
	pthread_mutex_lock(&m->lock);
	m->stopping = true;
	pthread_cond_signal(&m->done);
	pthread_mutex_unlock(&m->lock);
	cfs_http_stop(m->http);
	pthread_cond_destroy(&m->done);
	pthread_mutex_destroy(&m->lock);
	free(m->status);
	free(m);
}
