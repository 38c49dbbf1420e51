// SPDX-License-Identifier: MIT
/* directory.c - see directory.h. */
#include "server/member/directory.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define FRESH_NS (3 * CFS_NSEC_PER_SEC)
#define BURST_NS (10 * CFS_NSEC_PER_SEC)
#define INODES_PER_VOLUME 1000u /* that an empty volume weighs */
#define HEAD_START 2.0 /* volumes of a burst that an empty shard gets before the fullest gets one */

struct cfs_directory {
	struct cfs_host *host;
	struct cfs_shard_view *view;
	bool closed;
	uint64_t burst_ns;
	struct contact {
		struct cfs_peers *peers; /* made on first use */
		uint64_t leader; /* a guess */
		uint32_t placed; /* volumes, since burst_ns */
	} shards[CFS_SHARDS_MAX];
};

static uint64_t now(const struct cfs_directory *d)
{
	return cfs_clock_boot_ns(d->host->p.clock);
}

struct cfs_directory *cfs_directory_new(struct cfs_host *host)
{
	struct cfs_directory *d = calloc(1, sizeof(*d));

	if (!d)
		return NULL;
	d->host = host;
	d->view = cfs_shard_view_new(0);
	if (d->view)
		return d;
	free(d);
	return NULL;
}

void cfs_directory_close(struct cfs_directory *d)
{
	if (!d)
		return;
	d->closed = true;
	for (uint32_t i = 0; i < CFS_SHARDS_MAX; i++)
		if (d->shards[i].peers)
			cfs_peers_close(d->shards[i].peers);
}

bool cfs_directory_busy(const struct cfs_directory *d)
{
	for (uint32_t i = 0; d && i < CFS_SHARDS_MAX; i++)
		if (d->shards[i].peers && cfs_peers_busy(d->shards[i].peers))
			return true;
	return false;
}

void cfs_directory_free(struct cfs_directory *d)
{
	if (!d)
		return;
	for (uint32_t i = 0; i < CFS_SHARDS_MAX; i++)
		cfs_peers_destroy(d->shards[i].peers);
	cfs_shard_view_put(d->view);
	free(d);
}

void cfs_directory_set(struct cfs_directory *d, struct cfs_shard_view *view)
{
	if (view == d->view)
		return;
	cfs_shard_view_put(d->view);
	d->view = cfs_shard_view_get(view);
	for (uint32_t i = 0; i < view->table.n_shards; i++)
		if (view->status[i].up)
			d->shards[i].leader = view->status[i].leader;
}

struct cfs_shard_view *cfs_directory_view(const struct cfs_directory *d)
{
	return d->view;
}

bool cfs_directory_is_fresh(const struct cfs_directory *d)
{
	return d->view->made_ns && now(d) < d->view->made_ns + FRESH_NS;
}

bool cfs_directory_lacks(const struct cfs_directory *d, uint32_t shard)
{
	return !cfs_shard_exists(&d->view->table.shards[shard]) &&
	       (cfs_directory_is_fresh(d) || (d->host->map && shard >= d->host->map->shards));
}

/* ---- reaching a shard ---- */

const struct cfs_target *cfs_directory_target(const struct cfs_directory *d, uint32_t shard,
					      uint64_t member)
{
	const struct cfs_shard_member *m = cfs_shard_member(&d->view->table.shards[shard], member);

	return m && d->host->map ? cfs_map_target(d->host->map, (uint32_t)m->target) : NULL;
}

const char *cfs_directory_address(const struct cfs_directory *d, uint32_t shard, uint64_t member)
{
	const struct cfs_target *t = cfs_directory_target(d, shard, member);

	return t ? d->host->map->nodes[t->node].addr : NULL;
}

/* The member that comes @skip places after the presumed leader, or 0. */
static uint64_t candidate(const struct cfs_directory *d, uint32_t shard, uint64_t skip)
{
	const struct cfs_shard_entry *e = &d->view->table.shards[shard];
	const struct cfs_shard_member *m = cfs_shard_member(e, d->shards[shard].leader);

	return e->n_members ?
		       e->members[((m ? (uint64_t)(m - e->members) : 0) + skip) % e->n_members].id :
		       0;
}

void cfs_directory_route(const struct cfs_directory *d, struct cfs_caller *caller,
			 const struct cfs_msg *msg, bool current)
{
	const uint32_t shard = cfs_le32_to_cpu(msg->hdr.body_len) == sizeof(cfs_le32) ?
				       cfs_get_le32(msg->body) :
				       0;
	struct cfs_shard_route route = { 0 };
	uint32_t count = 0;

	if (!shard || shard >= CFS_SHARDS_MAX) {
		cfs_caller_reply(caller, &msg->hdr, CFS_E_PROTO, NULL, 0);
		return;
	}
	for (uint64_t i = 0; i < d->view->table.shards[shard].n_members; i++) {
		const char *addr = cfs_directory_address(d, shard, candidate(d, shard, i));

		if (addr)
			snprintf(route.addrs[count++], CFS_ADDR_BYTES, "%s", addr);
	}
	route.n = cfs_cpu_to_le32(count);
	if (count)
		cfs_caller_reply(caller, &msg->hdr, 0, &route, sizeof(route));
	else
		cfs_caller_reply(caller, &msg->hdr,
				 current && !cfs_shard_exists(&d->view->table.shards[shard]) ?
					 ENOENT :
					 CFS_E_NOTLEADER,
				 NULL, 0);
}

static struct cfs_peers *peers_of(struct cfs_directory *d, uint32_t shard)
{
	if (!d->shards[shard].peers && !d->closed)
		(void)cfs_host_make_shard_peers(d->host, shard, &d->shards[shard].peers);
	return d->shards[shard].peers;
}

static void try_another(const struct cfs_shard_call *call)
{
	struct cfs_directory *d = call->directory;

	if (candidate(d, call->shard, 0) == call->member)
		d->shards[call->shard].leader = candidate(d, call->shard, 1);
}

static void answered(struct cfs_peer_call *peer, int err, struct cfs_msg *reply)
{
	struct cfs_shard_call *call = cfs_container_of(peer, struct cfs_shard_call, peer);
	const bool missed = err || cfs_le32_to_cpu(reply->hdr.status) == CFS_E_NOTLEADER;

	if (missed)
		try_another(call);
	call->done(call, missed ? NULL : reply);
}

bool cfs_directory_call(struct cfs_directory *d, struct cfs_shard_call *call)
{
	const uint64_t member = call->is_local ? 0 : candidate(d, call->shard, 0);
	const char *addr =
		call->is_local ? d->host->advertise : cfs_directory_address(d, call->shard, member);
	struct cfs_peers *peers = addr ? peers_of(d, call->shard) : NULL;
	int rc;

	call->directory = d;
	call->member = member;
	call->peer = (struct cfs_peer_call){ .opcode = call->opcode,
					     .body = call->body,
					     .body_len = call->body_len,
					     .done = answered };
	rc = peers ? cfs_peer_call(peers, addr, &call->peer) : -EHOSTUNREACH;
	if (rc && rc != -EBUSY)
		try_another(call);
	return !rc;
}

void cfs_directory_send(struct cfs_directory *d, uint32_t shard, const void *body, uint32_t len)
{
	const struct cfs_map *map = d->host->map;
	struct cfs_peers *peers = map && shard < CFS_SHARDS_MAX ? peers_of(d, shard) : NULL;

	if (!peers)
		return;
	for (uint32_t i = 0; !shard && i < map->n_nodes; i++)
		if (map->nodes[i].metadata)
			cfs_peer_post(peers, map->nodes[i].addr, CFS_OP_SHARD_MESSAGE, body, len,
				      NULL, 0);
	for (uint64_t i = 0; i < d->view->table.shards[shard].n_members; i++) {
		const char *addr = cfs_directory_address(d, shard, candidate(d, shard, i));

		if (addr)
			cfs_peer_post(peers, addr, CFS_OP_SHARD_MESSAGE, body, len, NULL, 0);
	}
}

/* ---- placing volumes ---- */

static int accepts(const struct cfs_directory *d, uint32_t own, uint32_t shard)
{
	const struct cfs_shard_entry *e = &d->view->table.shards[shard];

	if (shard && !cfs_shard_exists(e))
		return -ENOENT;
	if (e->state > CFS_SHARD_ACTIVE)
		return -ESHUTDOWN;
	return shard == own || (d->view->status[shard].up &&
				(!shard || e->state == CFS_SHARD_ACTIVE)) ?
		       0 :
		       -EHOSTDOWN;
}

static double weight(const struct cfs_directory *d, uint32_t shard)
{
	const struct cfs_shard_load *load = &d->view->status[shard].load;

	return (double)(load->inodes + load->volumes * INODES_PER_VOLUME);
}

/* Volumes that are made together tend to be busy together, so a burst spreads over all shards. */
static uint32_t least_loaded(struct cfs_directory *d, uint32_t own)
{
	const bool new_burst = now(d) > d->burst_ns + BURST_NS;
	double heaviest = 1, lowest = -1;
	uint32_t best = own;

	if (new_burst)
		d->burst_ns = now(d);
	for (uint32_t i = 0; i < d->view->table.n_shards; i++) {
		heaviest = cfs_max(heaviest, weight(d, i));
		if (new_burst)
			d->shards[i].placed = 0;
	}
	for (uint32_t i = 0; i < d->view->table.n_shards; i++) {
		const double score = d->shards[i].placed + HEAD_START * weight(d, i) / heaviest;

		if (!accepts(d, own, i) && !d->view->status[i].load.full &&
		    (lowest < 0 || score < lowest)) {
			lowest = score;
			best = i;
		}
	}
	d->shards[best].placed++;
	return best;
}

int cfs_directory_place(struct cfs_directory *d, uint32_t own, uint32_t wanted,
			struct cfs_shard_ref *ret)
{
	int rc = 0;

	if (wanted == CFS_SHARD_ANY)
		wanted = cfs_directory_is_fresh(d) ? least_loaded(d, own) : own;
	else
		rc = wanted < CFS_SHARDS_MAX ? accepts(d, own, wanted) : -ENOENT;
	if (!rc)
		*ret = (struct cfs_shard_ref){ wanted, d->view->table.shards[wanted].life };
	return rc;
}

bool cfs_directory_is_gone(const struct cfs_directory *d, struct cfs_shard_ref ref)
{
	const struct cfs_shard_entry *e = &d->view->table.shards[ref.id % CFS_SHARDS_MAX];

	return ref.id && d->view->table.version >= ref.life && !e->journals.n_unknown &&
	       (e->life != ref.life || !cfs_shard_exists(e));
}
