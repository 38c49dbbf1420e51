/* SPDX-License-Identifier: MIT */
/* s3.h - connects the S3 tier (server/s3) to a node's state, leadership and connections. */
#ifndef CFS_SERVER_CLUSTER_S3_H
#define CFS_SERVER_CLUSTER_S3_H

#include "server/target/serve.h"

struct cfs_cluster_node;
struct cfs_meta;
struct cfs_notes;

/*
 * After the service is open: every node can pass reads on. 0 or -ENOMEM. In either case the caller
 * gives `tier` to the member of shard 0, which runs and frees it.
 */
int cfs_cluster_s3_open(struct cfs_cluster_node *n);
/* False, with n->host->why, if the state has data in a bucket and this server has none configured. */
bool cfs_cluster_s3_can_start(struct cfs_cluster_node *n);
/* After each entry. */
void cfs_cluster_s3_applied(struct cfs_cluster_node *n);
/* CFS_OP_S3. With @is_admin false, only the actions that change nothing. */
void cfs_cluster_s3_command(struct cfs_cluster_node *n, struct cfs_caller *caller,
			    const struct cfs_msg *msg, bool is_admin);
/* SHARD_LOCATE, on the leader of shard 0. */
void cfs_cluster_s3_locate(struct cfs_cluster_node *n, struct cfs_caller *caller,
			   const struct cfs_msg *msg);
/* The state of shard 0, or NULL while this node has none that it can read. */
struct cfs_meta *cfs_cluster_s3_state(const struct cfs_cluster_node *n);
/* About its mode, its credentials and its reads. */
void cfs_cluster_s3_notes(struct cfs_cluster_node *n, struct cfs_notes *notes);
/* Before each report: notes in the state directory whether the prefix is encrypted. */
void cfs_cluster_s3_note_key(struct cfs_cluster_node *n);
/* As in struct cfs_node_facts. */
uint32_t cfs_cluster_s3_mode(const struct cfs_cluster_node *n);

enum cfs_s3_access { CFS_S3_ACCESS_FAILS, CFS_S3_ACCESS_UNVERIFIED, CFS_S3_ACCESS_WORKS };
/* On the leader: of the metadata server at @addr, which has reported @notes. */
enum cfs_s3_access cfs_cluster_s3_access(const struct cfs_cluster_node *n, const char *addr,
					 const struct cfs_notes *notes);

struct cfs_replica;
struct cfs_s3_tier;
/* The leader of any shard answers an authorised request. @tier may be NULL. */
void cfs_s3_serve(const struct cfs_replica *r, struct cfs_s3_tier *tier, struct cfs_caller *caller,
		  const struct cfs_msg *msg);
/* Whether any shard has blobs, by this server's state. */
bool cfs_cluster_s3_has_data(const struct cfs_cluster_node *n);
/* Whether this server's mode is tiered, and no metadata server reports another. */
bool cfs_cluster_s3_is_tiered(const struct cfs_cluster_node *n);

#endif
