// SPDX-License-Identifier: MIT
/* targets.c - see meta_i.h. */
#include "tools/claudefs/meta/meta_i.h"

#include "rpc/codec.h"
#include "rpc/conn.h"

#include <claudefs/wire_map_delta.h>
#include <errno.h>
#include <stdatomic.h>
#include <stdlib.h>

#define BATCH_OIDS 512u /* 8 KiB for each target, and each shard that is being screened */
_Static_assert(BATCH_OIDS <= CFS_OBJ_PROBE_MAX, "a batch is one request");

struct node {
	pthread_mutex_t lock;
	struct cmd_link link;
	bool is_connected;
	bool has_failed; /* It is not probed again, so it costs one timeout at most. */
};

struct meta_targets {
	struct cfs_map *map;
	struct node nodes[];
};

struct meta_targets *meta_targets_new(struct cfs_map *map)
{
	struct meta_targets *t = calloc(1, sizeof(*t) + map->n_nodes * sizeof(t->nodes[0]));

	if (!t) {
		cfs_map_put(map);
		return NULL;
	}
	t->map = map;
	for (uint32_t i = 0; i < map->n_nodes; i++)
		pthread_mutex_init(&t->nodes[i].lock, NULL);
	return t;
}

void meta_targets_free(struct meta_targets *t)
{
	if (!t)
		return;
	for (uint32_t i = 0; i < t->map->n_nodes; i++)
		if (t->nodes[i].is_connected)
			cfs_rpc_close(t->nodes[i].link.conn);
	cfs_map_put(t->map);
	free(t);
}

const struct cfs_map *meta_targets_map(const struct meta_targets *t)
{
	return t->map;
}

/* ---- probing ---- */

struct batch {
	struct cfs_obj_delete_req head;
	struct cfs_oid oids[BATCH_OIDS];
};

struct probing {
	struct meta_targets *targets;
	const bool *failing;
	struct cfs_lost_files *files;
	struct batch *batches; /* by the target's index */
};

/* False without an answer. */
static bool ask(struct meta_targets *t, uint32_t index, const struct batch *batch,
		uint8_t ret_states[BATCH_OIDS])
{
	struct node *node = &t->nodes[t->map->targets[index].node];
	const uint32_t count = cfs_le32_to_cpu(batch->head.n);
	uint32_t len = 0;
	int rc = -ENOTCONN;

	pthread_mutex_lock(&node->lock);
	if (!node->is_connected && !node->has_failed)
		node->is_connected =
			!cmd_link_open(&node->link, cfs_map_addr(t->map, index), CFS_ROLE_WORKER);
	if (node->is_connected && !node->has_failed)
		rc = cmd_link_call(&node->link, CFS_OP_OBJ_PROBE, batch,
				   (uint32_t)(sizeof(batch->head) + count * sizeof(batch->oids[0])),
				   ret_states, BATCH_OIDS, &len);
	node->has_failed = rc < 0;
	pthread_mutex_unlock(&node->lock);
	return !rc && len == count;
}

static int send_batch(struct probing *p, uint32_t index)
{
	struct batch *batch = &p->batches[index];
	const uint32_t count = cfs_le32_to_cpu(batch->head.n);
	uint8_t states[BATCH_OIDS];
	bool answered;
	int rc = 0;

	batch->head.target = cfs_cpu_to_le32(p->targets->map->targets[index].id);
	answered = count && ask(p->targets, index, batch, states);
	for (uint32_t i = 0; !rc && i < count; i++) {
		const struct cfs_oid object = cfs_oid_object(&batch->oids[i]);

		if (!answered || states[i] != CFS_REPLICA_GOOD)
			rc = cfs_lost_files_suspect(p->files, &object);
	}
	batch->head.n = 0;
	return rc;
}

static int enqueue(struct probing *p, const struct cfs_holder *holder, const struct cfs_oid *object)
{
	struct batch *batch = &p->batches[holder->index];
	const uint32_t count = cfs_le32_to_cpu(batch->head.n);

	batch->oids[count] = cfs_oid_stored(object, holder->slot);
	batch->head.n = cfs_cpu_to_le32(count + 1);
	return count + 1 < BATCH_OIDS ? 0 : send_batch(p, holder->index);
}

/* It asks as many holders as a reader needs. */
static int probe_object(void *arg, const struct cfs_oid *object)
{
	struct probing *p = arg;
	const struct cfs_map *map = p->targets->map;
	struct cfs_placement group;
	uint32_t asked = 0;
	int rc = 0;

	if (!cfs_map_locate(map, cfs_map_group(map, object), &group))
		return cfs_lost_files_suspect(p->files, object);
	for (uint32_t slot = 0; !rc && slot < group.width && asked < group.data; slot++) {
		if (!group.holders[slot].up || p->failing[group.holders[slot].index])
			continue;
		rc = enqueue(p, &group.holders[slot], object);
		asked++;
	}
	return rc || asked == group.data ? rc : cfs_lost_files_suspect(p->files, object);
}

int meta_targets_probe(struct meta_targets *t, const bool *failing, struct cfs_lost_files *files)
{
	struct probing p = { t, failing, files, calloc(t->map->n_targets + 1, sizeof(*p.batches)) };
	int rc = p.batches ? cfs_lost_files_screen(files, probe_object, &p) : -ENOMEM;

	for (uint32_t i = 0; !rc && i < t->map->n_targets; i++)
		rc = send_batch(&p, i);
	free(p.batches);
	return rc;
}

/* ---- listing ---- */

struct listing {
	int (*found)(void *arg, const struct cfs_oid *stored);
	void *arg;
	struct cmd_link link;
	struct cfs_obj_list_req req;
	uint8_t body[CFS_BODY_MAX];
};

/* These two return 0, a status or -errno. */
static int list_page(struct listing *l)
{
	struct cfs_obj_list_entry entry;
	struct cfs_obj_list_rep rep;
	struct cfs_cursor c;
	uint32_t len;
	int rc = cmd_link_call(&l->link, CFS_OP_OBJ_LIST, &l->req, sizeof(l->req), l->body,
			       sizeof(l->body), &len);

	if (rc)
		return rc;
	cfs_cursor_init(&c, l->body, len);
	cfs_take_struct(&c, &rep);
	while (!rc && !c.err && c.left) {
		cfs_take_struct(&c, &entry);
		rc = l->found(l->arg, &entry.oid);
	}
	l->req.cursor = rep.cursor;
	return rc ? rc : cfs_cursor_end(&c);
}

static int list_pages(struct listing *l, uint32_t target, uint32_t flags)
{
	int rc;

	l->req = (struct cfs_obj_list_req){ .target = cfs_cpu_to_le32(target),
					    .max = cfs_cpu_to_le32(CFS_OBJ_LIST_MAX | flags) };
	do
		rc = list_page(l);
	while (!rc && l->req.cursor);
	return rc;
}

static int list_readable(struct listing *l, const struct cfs_map *map, uint32_t index)
{
	int rc = cmd_link_open(&l->link, cfs_map_addr(map, index), CFS_ROLE_WORKER);

	if (rc)
		return rc;
	rc = list_pages(l, map->targets[index].id, CFS_LIST_READABLE);
	cfs_rpc_close(l->link.conn);
	return rc > 0 ? -EIO : rc;
}

int meta_targets_list(const struct meta_targets *t, uint32_t index,
		      int (*found)(void *arg, const struct cfs_oid *stored), void *arg)
{
	struct listing *l = malloc(sizeof(*l));
	int rc;

	if (!l)
		return -ENOMEM;
	l->found = found;
	l->arg = arg;
	rc = t->map->targets[index].up ? list_readable(l, t->map, index) : -EHOSTDOWN;
	free(l);
	return rc;
}
