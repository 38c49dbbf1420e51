// SPDX-License-Identifier: MIT
/* rivals.c - see rivals.h. */
#include "server/cluster/nodes/rivals.h"

#include "server/cluster/cluster.h"
#include "server/meta/generation.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TIMEOUT_NS (3 * CFS_NSEC_PER_SEC)
#define STORAGE_NODES_MAX 16u
#define ASKED_MAX (STORAGE_NODES_MAX + CFS_NODE_MEMBERS_MAX + CFS_CONTACTS_MAX)

struct question {
	struct cfs_peer_call call;
	char addr[CFS_ADDR_BYTES];
};

struct cfs_rivals {
	struct cfs_cluster_node *node;
	void (*go_on)(void *arg); /* NULL: it is decided */
	struct cfs_timer timer;
	uint32_t replaced;
	cfs_le32 map_version;
	unsigned asked, answered;
	struct question questions[ASKED_MAX];
};

void cfs_rivals_close(struct cfs_cluster_node *n)
{
	if (!n->rivals)
		return;
	n->rivals->go_on = NULL;
	cfs_timer_cancel(n->host->p.clock, &n->rivals->timer);
}

static void finish(struct cfs_timer *timer)
{
	const struct cfs_rivals *r = cfs_container_of(timer, struct cfs_rivals, timer);
	void (*go_on)(void *arg) = r->go_on;

	cfs_rivals_close(r->node);
	if (r->node->host->phase == CFS_HOST_STARTING)
		go_on(r->node->arg);
}

static void refuse(struct cfs_cluster_node *n, const char *addr)
{
	cfs_rivals_close(n);
	snprintf(n->host->why, sizeof(n->host->why),
		 "%s follows another recovery, which started first: run 'claudefs cluster rejoin' "
		 "here; to replace that one, stop its servers and repeat the recovery here",
		 addr);
	cfs_host_fail(n->host, -ESTALE, n->host->why);
}

/* Every version of the reply begins with the epoch. */
static uint32_t generation_in(const struct cfs_msg *reply)
{
	if (reply->hdr.status || cfs_le32_to_cpu(reply->hdr.body_len) < sizeof(cfs_le64))
		return 0;
	return cfs_generation_of(cfs_get_le64(reply->body));
}

static void on_answer(struct cfs_peer_call *call, int err, struct cfs_msg *reply)
{
	struct cfs_rivals *r = call->user;

	if (!r->go_on)
		return;
	if (!err && generation_in(reply) > r->replaced)
		refuse(r->node, cfs_container_of(call, struct question, call)->addr);
	else if (++r->answered == r->asked)
		cfs_timer_set(r->node->host->p.clock, &r->timer, 0);
}

static void ask(struct cfs_rivals *r, const char *addr)
{
	struct question *q = &r->questions[r->asked];

	for (unsigned i = 0; i < r->asked; i++)
		if (!strcmp(r->questions[i].addr, addr))
			return;
	if (r->asked == ASKED_MAX || !strcmp(addr, r->node->host->advertise))
		return;
	snprintf(q->addr, sizeof(q->addr), "%s", addr);
	q->call = (struct cfs_peer_call){ .opcode = CFS_OP_MAP,
					  .body = &r->map_version,
					  .body_len = sizeof(r->map_version),
					  .done = on_answer,
					  .user = r };
	r->asked += !cfs_peer_call(r->node->host->peers, addr, &q->call);
}

static bool is_first_start(const struct cfs_cluster_node *n)
{
	struct cfs_raft_stat raft;

	cfs_raft_log_stat(n->root->raft, &raft);
	return cfs_generation_is_unused(raft.last_term, raft.last) &&
	       cfs_raft_log_only_voter(n->root->raft);
}

void cfs_rivals_check(struct cfs_cluster_node *n, void (*go_on)(void *arg))
{
	const struct cfs_map *map = n->host->map;
	unsigned storage = 0;
	struct cfs_rivals *r;

	if (!map || !is_first_start(n)) {
		go_on(n->arg);
		return;
	}
	r = n->rivals = calloc(1, sizeof(*r));
	if (!r) {
		cfs_host_fail(n->host, -ENOMEM, "out of memory");
		return;
	}
	r->node = n;
	r->go_on = go_on;
	r->timer.fn = finish;
	r->replaced = cfs_meta_replaced_generation(n->root->meta);
	r->map_version = cfs_cpu_to_le32(CFS_MAP_VERSION_LARGE);
	for (const struct cfs_map_node *node = map->nodes; node < map->nodes + map->n_nodes; node++)
		if (node->metadata || storage++ < STORAGE_NODES_MAX)
			ask(r, node->addr);
	for (unsigned i = 0; i < n->contacts.count; i++)
		ask(r, n->contacts.all[i]);
	cfs_timer_set(n->host->p.clock, &r->timer,
		      cfs_clock_boot_ns(n->host->p.clock) + (r->asked ? TIMEOUT_NS : 0));
}
