/* SPDX-License-Identifier: MIT */
/*
 * lineage.h - whether a node's disks and the metadata share one history.
 *
 * Every disk and state directory carries a *mark*: a point of the metadata's history that is known
 * to be committed. A node reports its newest mark, the leader looks for it in its own history, and
 * only then uses the node and hands it a newer one. So metadata that is older than the data, or
 * belongs to another life of the file system, never decides what is deleted. A mark also bounds
 * elections: a log that ends before it has been rolled back, and cannot win.
 *
 * Main reactor only.
 */
#ifndef CFS_SERVER_CLUSTER_LINEAGE_H
#define CFS_SERVER_CLUSTER_LINEAGE_H

#include "server/store/label.h"

#include <claudefs/wire_map.h>

struct cfs_cluster_node;

struct cfs_lineage {
	struct cfs_mark mark;
	uint32_t generation; /* the newest that its disks have */
	uint32_t fenced_by; /* see fence.h; 0: it is not */
	uint64_t fenced_ns;
	const char *mark_path; /* where the node found it at its start */
	struct cfs_mark oldest; /* a disk that was absent may be of another history than the rest */
	const char *oldest_path;
	const char *earlier_life; /* a path which shows that the file system exists, or NULL */
	const char *opened_before; /* a disk that a server without labels has used, or NULL */
	uint64_t inventory, accepted_ns; /* from the leader's last reply */
	uint64_t foreign_since_ns, foreign_last_ns; /* an unbroken run of that verdict */
	uint64_t start_last; /* the end of the log at the start */
	struct cfs_mark anchor; /* the first state beyond that of which this server was the leader */
	uint64_t floor, floor_warned_ns;
};

static inline struct cfs_mark cfs_mark_decode(const struct cfs_mark_rec *rec)
{
	return (struct cfs_mark){ cfs_le64_to_cpu(rec->founded_ns), cfs_le64_to_cpu(rec->index),
				  cfs_le64_to_cpu(rec->time_ns) };
}

static inline struct cfs_mark_rec cfs_mark_encode(const struct cfs_mark *mark)
{
	return (struct cfs_mark_rec){ cfs_cpu_to_le64(mark->founded_ns),
				      cfs_cpu_to_le64(mark->index),
				      cfs_cpu_to_le64(mark->time_ns) };
}

/* ---- starting ---- */

void cfs_lineage_note_disk(struct cfs_cluster_node *n, const char *path,
			   const struct cfs_store_peek *peek);
/*
 * A metadata server's log has been read, and its state directory is locked. Return: 0, or -errno
 * with one line in the node's `why`.
 */
int cfs_lineage_check_log(struct cfs_cluster_node *n);
/* The same once the state is open; -ESTALE: that is of another history, and must be rebuilt. */
int cfs_lineage_check_state(struct cfs_cluster_node *n);
/* What shows that the file system exists, so that this server must not found it; or NULL. */
const char *cfs_lineage_earlier_life(const struct cfs_cluster_node *n);

/* ---- running ---- */

/* If this node lacks `encryption = required`, it fails, and the result is false. */
bool cfs_encryption_demand(struct cfs_cluster_node *n);
/* When the node starts to serve, and four times a second. */
void cfs_lineage_tick(struct cfs_cluster_node *n);
/* On the leader, before it judges marks, and so right after the first entry of its term. */
void cfs_lineage_anchor(struct cfs_cluster_node *n);
/* Raises or lowers the election floor by the other nodes' reports. */
void cfs_lineage_update_floor(struct cfs_cluster_node *n);
/* Whether this server's log ends before the floor. */
bool cfs_lineage_is_behind(const struct cfs_cluster_node *n);

/* On Raft's leader: the current mark, and ACCEPTED, FOREIGN or DIVERGED for a node's. */
struct cfs_mark cfs_lineage_current(const struct cfs_cluster_node *n);
enum cfs_verdict cfs_lineage_judge(const struct cfs_cluster_node *n, const struct cfs_mark *newest,
				   const struct cfs_mark *oldest);
/* Takes the leader's verdict on this node. A refusal makes the node fail. */
void cfs_lineage_take_verdict(struct cfs_cluster_node *n, const struct cfs_report_reply *reply);
/* For a refusal: static text that follows the node's name. */
const char *cfs_verdict_text(enum cfs_verdict verdict);

#endif
