/* SPDX-License-Identifier: MIT */
/*
 * cluster.h - a node's part in the cluster. The map and all that follows from it belong to the leader
 * of shard 0, the *root*.
 *
 *   heartbeat.h   this node's reports
 *   contacts.h    whom it asks when no member answers
 *   lineage.h     whether its disks fit the metadata
 *   membership.h  all nodes, and the upkeep of the map; map_log.c stores the map
 *   members_i.h   the servers of the Raft group
 *   coordinator.h the added shards
 *   vitals.h      drives, links and clocks that half work
 *   outlook.h     what the cluster survives, and what it can store
 *   health.h      the health report
 *   events.h      the event history
 *   names.h       the nodes' host names
 *   s3.h          connects the S3 tier
 *   s3_standby.h  which nodes can use the bucket, and so should lead
 */
#ifndef CFS_SERVER_CLUSTER_CLUSTER_H
#define CFS_SERVER_CLUSTER_CLUSTER_H

#include "rpc/codec.h"
#include "server/cluster/event_log.h"
#include "server/cluster/names.h"
#include "server/cluster/nodes/contacts.h"
#include "server/cluster/health/health.h"
#include "server/cluster/nodes/heartbeat.h"
#include "server/cluster/nodes/lineage.h"
#include "server/cluster/map/map.h"
#include "server/cluster/nodes/membership.h"
#include "server/cluster/s3_standby.h"
#include "server/cluster/vitals/vitals.h"
#include "server/recovery/recovery.h"
#include "server/member/replica.h"
#include "server/s3/tier.h"

struct cfs_identity;
struct node_members;

typedef void cfs_client_visit_fn(void *arg, const struct cfs_identity *who);

struct cfs_cluster_hooks {
	/* Raft has elected this node, and the map is right: the root's shard and its jobs start. */
	void (*lead)(void *arg);
	/* Adds all notes of this node. */
	void (*notes)(void *arg, struct cfs_notes *notes);
	/* Four times a second, on a metadata server. */
	void (*tick)(void *arg);
	/* Visits the certificate of each client that has a session here, unless none is due for renewal. */
	void (*visit_clients)(void *arg, cfs_client_visit_fn *visit, void *visit_arg);
};

struct cfs_cluster_node {
	struct cfs_host *host;
	struct cfs_replica *root; /* never opened on a storage node */
	const struct cfs_cluster_hooks *hooks;
	void *arg; /* of the hooks, and of met() below */
	struct cfs_heartbeat *heartbeat;
	const char *host_name; /* NULL: it announces none */
	struct cfs_names *names;
	struct cfs_events *events; /* these two are NULL unless it has a host name */
	struct cfs_event_log *event_log;
	struct cfs_vitals *vitals;
	struct cfs_contacts contacts;
	struct cfs_lineage lineage;
	struct cfs_recall *recall;
	struct cfs_s3_standby standby;
	/* on a metadata server */
	struct node_members *members;
	struct cfs_membership *membership;
	struct cfs_peers *recovery_peers; /* its own, so that long pulls delay nothing else */
	struct cfs_recovery *recovery;
	struct cfs_health *health;
	struct cfs_outlook *outlook;
	struct cfs_coordinator *coordinator;
	struct cfs_rivals *rivals; /* only at the first start after a recovery */
	struct cfs_s3_tier *tier; /* the root's, borrowed; NULL: no bucket is configured */
	uint64_t noted_key_tag; /* by cfs_cluster_s3_note_key() */
};

/* cluster.c. The first two return 0, or -errno with one line in the host's `why`. */
/* The root's journal has been read. */
int cfs_cluster_check_log(struct cfs_cluster_node *n);
/* The root is open. */
int cfs_cluster_open(struct cfs_cluster_node *n);
/* Of another server that leads; false and "" if none is known. */
bool cfs_cluster_leader_addr(const struct cfs_cluster_node *n, char addr[CFS_ADDR_BYTES]);
/* On Raft's leader: decides which impaired targets count as down. */
void cfs_cluster_withhold(struct cfs_cluster_node *n);
/* Whether a journal on this target of the current map should not lead. */
bool cfs_cluster_shuns(const struct cfs_cluster_node *n, const struct cfs_target *t);
void cfs_cluster_close(struct cfs_cluster_node *n);
/* What is still under way after that: static text, or NULL. */
const char *cfs_cluster_busy(const struct cfs_cluster_node *n);
void cfs_cluster_free(struct cfs_cluster_node *n);

/* map_log.c */
/* Takes a reference. */
void cfs_cluster_set_map(struct cfs_cluster_node *n, struct cfs_map *map);
/* The map in the state becomes the host's; none yet is fine. */
int cfs_cluster_load_map(struct cfs_cluster_node *n);
/* As cfs_raft_log_propose(), in an entry of that level; others use cfs_membership_propose(). */
int cfs_cluster_propose_map(struct cfs_cluster_node *n, const struct cfs_map *map,
			    enum cfs_level level, uint64_t *ret_index);
/* A device or a server has come or gone: if this node leads, the map follows. */
void cfs_cluster_look_at_map(struct cfs_cluster_node *n);
/* The root's hooks of these names. */
int cfs_cluster_applied(struct cfs_cluster_node *n, uint64_t index, uint16_t opcode);
void cfs_cluster_leadership(struct cfs_cluster_node *n);

/* members.c, members_change.c, admin.c. One server is a group, too */
int cfs_members_init(struct cfs_cluster_node *n, char *errbuf, size_t errlen);
/* tell others, from now on, if there are any */
void cfs_members_start(struct cfs_cluster_node *n);
/* The log is empty: starts, and tells met() how the log begins. */
void cfs_members_meet(struct cfs_cluster_node *n,
		      void (*met)(void *arg, enum cfs_replica_beginning how,
				  uint64_t highest_term));
/* Whether met() has yet to be called. */
bool cfs_members_awaited(const struct cfs_cluster_node *n);
void cfs_members_stop(struct cfs_cluster_node *n);
void cfs_members_free(struct cfs_cluster_node *n);
/* as cfs_raft_params has it */
bool cfs_members_is_impostor(const struct cfs_cluster_node *n, uint64_t id, const char *addr);
/*
 * Where the member with this id answers: @addr, unless it has been heard from elsewhere. NULL: it
 * must get no Raft messages.
 */
const char *cfs_members_route(const struct cfs_cluster_node *n, uint64_t id, const char *addr);
/* 0 or -EPROTO */
int cfs_members_heard(struct cfs_cluster_node *n, const struct cfs_msg *msg);
#define CFS_MEMBER_WHY_MAX 256u
/* MEMBER. Return: its status, with a line for people */
uint32_t cfs_members_change(struct cfs_cluster_node *n, const struct cfs_member_req *req,
			    char why[CFS_MEMBER_WHY_MAX]);
/* The same without the change; see claudefs/wire_preview.h. The caller owns @ret_reply. */
uint32_t cfs_members_preview(struct cfs_cluster_node *n, const struct cfs_member_req *req,
			     char why[CFS_MEMBER_WHY_MAX], struct json_t **ret_reply);
/*
 * [ { id, target: its first one's number, address, part: voter, learner, leaving, waiting, none; here, heard_ms: since it was heard of, -1: never;
 * targets: how many, filled: it has all the copies that it should have } ]; empty: this node is alone
 */
struct json_t *cfs_members_json(const struct cfs_cluster_node *n);

#endif
