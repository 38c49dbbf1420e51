/* SPDX-License-Identifier: MIT */
/* host.h - what one thread provides to its replica and the parts above it: the main reactor, or a shard's. */
#ifndef CFS_SERVER_REPLICA_HOST_H
#define CFS_SERVER_REPLICA_HOST_H

#include "base/log.h"
#include "placement/map.h"
#include "server/reactor/peer.h"
#include "server/reactor/task.h"
#include "server/member/params.h"
#include "server/target/serve.h"

struct json_t;

#define CFS_HOST_LOCAL_ADDR "node" /* on the loopback net */

enum cfs_host_phase {
	CFS_HOST_STARTING,
	CFS_HOST_SERVING,
	CFS_HOST_FAILED,
	CFS_HOST_STOPPING,
	CFS_HOST_STOPPED
};

struct cfs_host {
	struct cfs_node_params p;
	char *listen, *advertise, *state_dir;
	int state_fd; /* holds the lock of state_dir; -1 on a storage node */
	enum cfs_host_phase phase;
	uint64_t serving_ns; /* when that phase began */
	uint8_t cluster[16];
	char why[1024]; /* one line about a failure */
	struct cfs_tasks *tasks;
	struct cfs_service *service;
	struct cfs_reactor *reactor;
	struct cfs_directory *directory;
	struct cfs_peers *peers; /* Raft and other control messages */
	struct cfs_map *map; /* NULL: none yet */
	uint8_t *scratch; /* CFS_BODY_MAX, for replies */
};

/* An error for cfs_host_fail(): the state has been given up, and a new start rebuilds it. */
#define CFS_HOST_REBUILDS (-ERESTART)

/* Ends the start or the service, once. */
void cfs_host_fail(struct cfs_host *h, int err, const char *why);
int cfs_host_make_peers(struct cfs_host *h, bool data, struct cfs_peers **ret_peers);
int cfs_host_make_shard_peers(struct cfs_host *h, uint32_t shard, struct cfs_peers **ret_peers);
void cfs_host_reply_map(const struct cfs_host *h, struct cfs_caller *caller,
			const struct cfs_msg *msg);
/* Takes @value. NULL, or one that is too long, is answered with ENOMEM. */
void cfs_host_reply_json(struct cfs_caller *caller, const struct cfs_msg_hdr *req,
			 struct json_t *value);

#endif
