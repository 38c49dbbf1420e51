/* SPDX-License-Identifier: MIT */
/*
 * node_i.h - what the files of a node share.
 *
 *   node.c     create, start, stop: stores, state, listening
 *   node_log.c between Raft and the shard; the cluster map
 *   members.c  the servers of the group (members_i.h), and the cluster map that they make
 *   conn.c     connections: HELLO, credits, who answers which opcode
 *   objects.c  OBJ_* requests against the stores
 *   purge.c    deleting the objects of dead files on their targets; fetching a checkpoint
 *   garbage.c    deleting what clients wrote and never committed
 *   scrub.c    finding rot, and mending it
 *   compact.c  moving what is left of objects that are mostly dead
 *   balance.c  which objects should lie on other targets
 *   copies.c   objects for this node's own work, wherever they are (copies.h)
 *   refill.c   copies that a target of ours should have and has not
 *   destage.c  objects that came inside a COMMIT go to their targets (destage.h)
 *   opstat.c   requests by opcode: how many, how long
 *   status.c   STATUS
 */
#ifndef CFS_SERVER_CLUSTER_NODE_I_H
#define CFS_SERVER_CLUSTER_NODE_I_H

#include "base/list.h"
#include "base/log.h"
#include "rpc/codec.h"
#include "server/cluster/checkpoint.h"
#include "server/cluster/destage.h"
#include "server/cluster/health.h"
#include "server/cluster/map.h"
#include "server/cluster/node.h"
#include "server/cluster/peer.h"
#include "server/cluster/raft_log.h"

#define NODE_LOCAL_ADDR		"node"		/* on the loopback net */
#define NODE_HELLO_NS		(5 * CFS_NSEC_PER_SEC)
#define NODE_CREDITS		CFS_CREDITS_DEFAULT
#define NODE_STARTED		(2 * NODE_CREDITS)	/* a power of two */

struct node_target {
	char *path;
	uint32_t id;
	const struct cfs_dev *dev;
	struct cfs_store *store;
};

/* a request that is not answered yet, in its connection's table of started requests; start_ns 0: a free place */
struct node_started {
	uint64_t tag;
	uint64_t start_ns;
};

/*
 * a connection to this node. The shard is given `shim`, whose sends count as answers and go on to
 * `conn`
 */
struct node_conn {
	struct cfs_list link;
	struct cfs_node *n;
	struct cfs_conn *conn;		/* NULL: gone, and only objects under way hold this */
	struct cfs_conn shim;
	bool ready, in_shard, closing;
	uint32_t role;
	uint64_t session;
	uint32_t in_flight;		/* requests not answered yet */
	struct node_started started[NODE_STARTED]; /* of those, by the lowest bits of their tags */
	unsigned refs;			/* the connection, and each object operation */
	struct cfs_timer hello;
	struct cfs_list reads; /* node_read.link: wait for the leadership to be confirmed */
};

/* a request that waits in cfs_raft_log_read() */
struct node_read {
	struct cfs_raft_read read;
	struct cfs_list link;
	struct node_conn *nc;
	struct cfs_msg *msg;
};

struct node_members;
struct node_purge;
struct node_garbage;
struct node_scrub;
struct node_compact;
struct node_refill;

enum node_phase { NODE_STARTING, NODE_SERVING, NODE_FAILED, NODE_STOPPING, NODE_STOPPED };

struct cfs_node {
	struct cfs_node_params p;
	char *listen, *advertise, *state_dir, *shard_dir;
	enum node_phase phase;
	int state_fd;			/* holds the lock of state_dir */
	uint8_t cluster[16];
	struct node_target targets[CFS_NODE_TARGETS_MAX];
	unsigned n_targets;
	char *absent;			/* path of a target whose device is not there, or broken; or NULL */
	unsigned n_absent;
	struct cfs_journal *journal;
	struct cfs_raft_log *raft;
	struct cfs_ckpt *ckpt;
	struct cfs_meta *meta;
	struct cfs_shard *shard;
	struct cfs_peers *peers;
	bool raft_leads;
	uint64_t raft_term;
	uint64_t map_index; /* where the map that we proposed will be; 0: none on its way */
	struct cfs_map *map;		/* NULL: none yet */
	void *map_bytes;		/* the same, encoded */
	uint32_t map_len;
	struct cfs_time log_time;	/* of the last entry applied */
	struct cfs_timer settle;	/* what is applied is to be committed to LMDB */
	struct cfs_list conns;
	unsigned n_conns, n_ops;
	struct cfs_list ops;		/* object requests under way */
	struct cfs_net_ops shim_ops;
	struct cfs_net shim_net;
	struct cfs_timer timer;		/* starting, or stopping */
	bool restoring;			/* the state is being made from a checkpoint */
	uint64_t restore_bytes;		/* size of the checkpoint being fetched */
	bool state_full;		/* state_dir has no space for the state to grow */
	uint64_t state_probed_ns, state_warned_ns;
	struct node_members *members;
	struct node_purge *purge;
	struct node_garbage *garbage;
	struct node_scrub *scrub;
	struct node_compact *compact;
	struct node_refill *refill;
	struct cfs_destage *destage;
	struct cfs_health *health;
	uint8_t *scratch;		/* CFS_BODY_MAX, for replies */
	struct node_opstat *opstat;
	char why[1024];
	void (*stopped)(void *arg);
	unsigned stores_stopping;	/* cfs_store_stop() under way */
	bool stores_stopped;
	/* figures */
	uint64_t born_ns, open_ns, restore_ns, serving_ns;
	uint64_t n_requests, n_obj_writes, n_obj_reads, n_obj_bytes_in, n_obj_bytes_out, n_refused;
};

/* node.c */
void cfs_node_fail(struct cfs_node *n, int err, const char *why);

/* node_log.c */
extern const struct cfs_raft_user cfs_node_raft_user;
/* the map in the state becomes n->map; none yet is fine */
int cfs_node_load_map(struct cfs_node *n);
int cfs_node_open_meta(struct cfs_node *n, char *errbuf, size_t errlen);
int cfs_node_make_shard(struct cfs_node *n);
/* how much log until the next checkpoint, by the size of the state */
void cfs_node_pace_checkpoints(struct cfs_node *n);
/* which objects the log's snapshot names; else why not: static text */
const char *cfs_node_manifest(struct cfs_node *n, struct cfs_ckpt_manifest *ret);

/* of a leader: propose a map that somebody wants. 0; -EAGAIN: another one is on its way, or too much is; -errno */
int cfs_node_change_map(struct cfs_node *n, const struct cfs_map *map);
/* a target's device comes, goes, or another server does: if this node leads, the map follows */
void cfs_node_look_at_map(struct cfs_node *n);

/* members.c, members_map.c, members_change.c. One server is a group, too */
int cfs_node_members_init(struct cfs_node *n, char *errbuf, size_t errlen);
/* tell others, from now on, if there are any */
void cfs_node_members_start(struct cfs_node *n);
/*
 * the log is empty: start, and say how it begins: with all others, who have none either; as a new member of theirs; as one that they have told
 * nothing yet; or once more as an old one, whose disk is lost
 */
enum node_beginning { NODE_FOUNDS, NODE_JOINS, NODE_GOES_ON, NODE_REJOINS };
void cfs_node_members_meet(struct cfs_node *n, void (*met)(struct cfs_node *n, enum node_beginning how, uint64_t highest_term));
void cfs_node_members_stop(struct cfs_node *n);
void cfs_node_members_free(struct cfs_node *n);
/* 0 or -EPROTO */
int cfs_node_members_heard(struct cfs_node *n, const struct cfs_msg *msg);
#define CFS_MEMBER_WHY_MAX	256u
/* MEMBER. Return: its status, with a line for people */
uint32_t cfs_node_member_change(struct cfs_node *n, const struct cfs_member_req *req, char why[CFS_MEMBER_WHY_MAX]);
/* a map of all their targets. -EAGAIN: one of them has not said what it has yet */
int cfs_node_members_first_map(struct cfs_node *n, struct cfs_map **ret_map);
/* states of targets, and new ones. 1: something has changed; 0 or -errno */
int cfs_node_members_update(struct cfs_node *n, struct cfs_map *map);
/* a target as its server has it, or said lately. False: nobody did */
bool cfs_node_target_info(const struct cfs_node *n, uint32_t id, struct cfs_target_info *ret_info);
/* room on the targets of the others */
void cfs_node_members_space(const struct cfs_node *n, uint64_t *total, uint64_t *free_bytes);
/*
 * [ { id, target: its first one's number, address, part: voter, learner, leaving, waiting, none; here, heard_ms: since it was heard of, -1: never;
 * targets: how many, filled: it has all the copies that it should have } ]; empty: this node is alone
 */
struct json_t *cfs_node_members_json(const struct cfs_node *n);

/* conn.c */
extern const struct cfs_conn_handler cfs_node_handler;
void cfs_node_conns_init(struct cfs_node *n);
void cfs_node_conns_close(struct cfs_node *n);
void cfs_node_conn_put(struct node_conn *nc);
/*
 * answer a request; also when the connection has gone. With a payload: payload_done is always
 * called
 */
void cfs_node_reply(struct node_conn *nc, const struct cfs_msg_hdr *req, uint32_t status,
		    const void *body, uint32_t body_len);
void cfs_node_reply_send(struct node_conn *nc, struct cfs_send *send);

/* opstat.c */
int cfs_node_opstat_init(struct cfs_node *n);
void cfs_node_opstat_free(struct cfs_node *n);
/* a request came, and its answer goes to the network (or nowhere: its connection has gone) */
void cfs_node_opstat_start(struct node_conn *nc, const struct cfs_msg_hdr *req);
void cfs_node_opstat_end(struct node_conn *nc, const struct cfs_msg_hdr *reply);
/* { opcode's name: cfs_latency_json() with percentiles in us }, of those that came */
struct json_t *cfs_node_opstat_json(const struct cfs_node *n);

/* objects.c */
void cfs_node_object(struct node_conn *nc, struct cfs_msg *msg);
void cfs_node_objects_abandon(struct cfs_node *n);
struct cfs_store *cfs_node_store(struct cfs_node *n, uint32_t target);
/* the answer to an OBJ_READ of another node: 0 or -EPROTO. The payload has not been checked yet. ret_off: NULL: it must be the object's beginning */
int cfs_node_object_read(const struct cfs_msg *reply, uint32_t crcs[CFS_OBJECT_CRCS], uint32_t *ret_off, uint32_t *ret_len);

/* for work that can wait: are clients' requests under way? Then it is asked again after CFS_NODE_YIELD_NS; but not for ever */
#define CFS_NODE_YIELD_NS	CFS_NSEC_PER_MSEC
#define CFS_NODE_YIELDS_MAX	20u
static inline bool cfs_node_gives_way(const struct cfs_node *n, unsigned *yields)
{
	*yields = n->n_ops && *yields < CFS_NODE_YIELDS_MAX ? *yields + 1 : 0;
	return *yields;
}

/* scrub.c */
int cfs_node_scrub_init(struct cfs_node *n);
void cfs_node_scrub_start(struct cfs_node *n);	/* the state is there */
void cfs_node_scrub_close(struct cfs_node *n);
void cfs_node_scrub_abandon(struct cfs_node *n);
void cfs_node_scrub_free(struct cfs_node *n);
bool cfs_node_scrub_busy(const struct cfs_node *n);
/* cfs_store_params.damaged of our targets; arg: the node. It will be made anew, if that can be */
void cfs_node_rotten(void *arg, const struct cfs_store *store, const struct cfs_oid *oid);
uint64_t cfs_node_mended(const struct cfs_node *n);	/* copies, since the start */
struct json_t *cfs_node_scrub_json(const struct cfs_node *n);

/* garbage.c */
int cfs_node_garbage_init(struct cfs_node *n);
void cfs_node_garbage_start(struct cfs_node *n);	/* the state is there */
/* while held, no helper thread begins to read the state; false: one does at this moment */
bool cfs_node_garbage_hold(struct cfs_node *n, bool hold);
void cfs_node_garbage_close(struct cfs_node *n);
void cfs_node_garbage_abandon(struct cfs_node *n);
void cfs_node_garbage_free(struct cfs_node *n);
bool cfs_node_garbage_busy(const struct cfs_node *n);
bool cfs_node_garbage_pending(const struct cfs_node *n);	/* a pass is due or running */
uint64_t cfs_node_garbage_deleted(const struct cfs_node *n);	/* objects, since the start */

/* refill.c */
int cfs_node_refill_init(struct cfs_node *n);
void cfs_node_refill_start(struct cfs_node *n);	/* the state is there */
void cfs_node_refill_close(struct cfs_node *n);
void cfs_node_refill_abandon(struct cfs_node *n);
void cfs_node_refill_free(struct cfs_node *n);
bool cfs_node_refill_busy(const struct cfs_node *n);
uint64_t cfs_node_refilled(const struct cfs_node *n);	/* objects, since the start */
void cfs_node_refill_again(struct cfs_node *n);	/* groups have other targets, or copies are missing */
void cfs_node_refill_applied(struct cfs_node *n, const void *entry, size_t len);	/* are the objects here that it brings into files? */
uint64_t cfs_node_filled(const struct cfs_node *n);	/* epoch of the map, if all copies that it wants here are; else 0 */

/* compact.c */
int cfs_node_compact_init(struct cfs_node *n);
void cfs_node_compact_start(struct cfs_node *n);	/* the state is there */
void cfs_node_compact_close(struct cfs_node *n);
void cfs_node_compact_abandon(struct cfs_node *n);
void cfs_node_compact_free(struct cfs_node *n);
bool cfs_node_compact_busy(const struct cfs_node *n);
void cfs_node_proposed(void *arg, uint16_t opcode, uint32_t status);	/* as cfs_shard_params has it */
bool cfs_node_making_room(void *arg);
struct json_t *cfs_node_compact_json(const struct cfs_node *n);

/* purge.c */
int cfs_node_purge_init(struct cfs_node *n);
void cfs_node_purge_close(struct cfs_node *n);
void cfs_node_purge_free(struct cfs_node *n);
bool cfs_node_purge_busy(const struct cfs_node *n);
void cfs_node_delete_objects(void *arg, const struct cfs_dead *dead, unsigned count);
void cfs_node_fetch(void *arg, struct cfs_ckpt *ck, const char *addr, uint32_t target,
		    const struct cfs_oid *oid, uint32_t len);

#endif
