// SPDX-License-Identifier: MIT
/* backup.c - see backup.h. */
#include "server/node/backup.h"

#include "server/cluster/shards/coordinator.h"
#include "server/cluster/nodes/encryption.h"
#include "server/cluster/nodes/outsiders.h"
#include "server/meta/generation.h"
#include "server/node/node_i.h"
#include "server/member/forward.h"

#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <string.h>

struct request {
	struct cfs_node *node;
	struct cfs_caller *caller;
	const struct cfs_msg_hdr *hdr;
	const struct cfs_member_req *body;
};

static void reply(const struct request *r, uint32_t status, const char *text)
{
	cfs_caller_reply(r->caller, r->hdr, status, text, (uint32_t)strlen(text));
}

static void accept_recovery(const struct request *r, const struct cfs_msg *msg)
{
	const int held = cfs_coordinator_held_shard(r->node->cluster.coordinator);
	const struct cfs_replica *root = r->node->root;
	char why[CFS_MEMBER_WHY_MAX] = "";
	const int obstacle =
		r->body->member ? 0 : cfs_outsiders_check_accept(&r->node->cluster, why);

	if (held < 0) {
		reply(r, EAGAIN, "");
	} else if (!held && !cfs_meta_holds_deletion(root->meta)) {
		reply(r, r->body->value ? 0 : ENOENT, "no recovery is waiting to be accepted");
	} else if (obstacle || !r->body->value) {
		reply(r, (uint32_t)obstacle, why);
	} else if (held) {
		cfs_forward(&r->node->host, (uint32_t)held, r->caller, msg);
	} else {
		cfs_events_command(&r->node->cluster, r->caller, r->body, 0, "requested");
		(void)cfs_shard_propose(root->shard, CFS_LOG_ACCEPT, "", 0);
		reply(r, EAGAIN, "");
	}
}

static void list_outsiders(const struct request *r)
{
	const struct cfs_outsiders found = cfs_outsiders_find(&r->node->cluster);
	json_t *addrs = json_array();

	for (unsigned i = 0; i < found.count; i++)
		json_array_append_new(addrs, json_string(found.addrs[i]));
	cfs_host_reply_json(r->caller, r->hdr, addrs);
}

static void serve_backup(const struct request *r, const struct cfs_msg *msg)
{
	struct cfs_node *n = r->node;
	const bool opens = cfs_le32_to_cpu(r->body->action) == CFS_MEMBER_BACKUP_OPEN;
	const char *holder =
		opens && !n->host.p.key_file ? cfs_encryption_key_holder(&n->cluster) : NULL;
	char why[CFS_MEMBER_WHY_MAX];

	if (holder) {
		snprintf(why, sizeof(why),
			 "the leader has no key_file to encrypt the metadata, although %s has one",
			 holder);
		reply(r, ENOKEY, why);
		return;
	}
	cfs_events_command(&n->cluster, r->caller, r->body, 0, "requested");
	cfs_backup_serve(&n->member.backup, n->root, r->caller, msg);
}

bool cfs_node_recover_request(struct cfs_node *n, struct cfs_caller *caller,
			      const struct cfs_msg *msg, const struct cfs_member_req *req)
{
	const struct request r = { n, caller, &msg->hdr, req };
	const uint32_t shard = (uint8_t)req->addr[0];
	const uint32_t action = cfs_le32_to_cpu(req->action);
	const bool needs_leader = action != CFS_MEMBER_BACKUP_READ;
	const bool of_backup =
		action <= CFS_MEMBER_BACKUP_READ || action == CFS_MEMBER_BACKUP_COMMIT;
	char leader[CFS_ADDR_BYTES];

	if (action < CFS_MEMBER_BACKUP_OPEN || action > CFS_MEMBER_BACKUP_COMMIT)
		return false;
	if (shard >= CFS_SHARDS_MAX) {
		reply(&r, EINVAL, "there is no such shard");
	} else if (shard && !needs_leader && req->addr[1] == CFS_BACKUP_IS_HERE) {
		cfs_forward_locally(&n->host, shard, caller, msg);
	} else if (shard && of_backup) {
		cfs_forward(&n->host, shard, caller, msg);
	} else if (needs_leader && !cfs_node_is_leader(n)) {
		cfs_cluster_leader_addr(&n->cluster, leader);
		reply(&r, CFS_E_NOTLEADER, leader);
	} else if (needs_leader && !cfs_raft_log_lease(n->root->raft)) {
		reply(&r, EAGAIN, "");
	} else if (of_backup) {
		serve_backup(&r, msg);
	} else if (action == CFS_MEMBER_OUTSIDERS) {
		list_outsiders(&r);
	} else {
		accept_recovery(&r, msg);
	}
	return true;
}
