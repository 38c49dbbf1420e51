// SPDX-License-Identifier: MIT
/* lane: ci,long */
/* parallel: yes */
/*
 * In a spread tree, each directory down to the depth is a volume with the right depth, each change
 * happens exactly once, and all that is removed is in a trash. That holds with each
 * fault at each step, and with racing clients under random faults.
 */
#include "selftests/lib/c/federation.h"
#include "server/meta/volume/trash_i.h"

#include <stdlib.h>

#include "selftests/lib/c/search_seed.h"

enum { SHARDS = 3, DEPTH = 3, FAN_OUT = 2, FILES = 3, NODES_MAX = 64, CLIENTS = 4, ROUNDS = 60 };
enum { TRASH_SECONDS = 3600, MOVE_TICKS = 1000 };

enum fault { CRASH_LOSES, CRASH_COMMITS, LOSS, DUPLICATES, FAULTS };

/* A place in the tree, which may be empty. */
struct node {
	struct node *parent;
	unsigned level; /* 0 for the top */
	bool is_dir;
	char name[4], path[32];
	uint64_t ino; /* 0: it does not exist */
};

struct tree {
	struct federation *f;
	struct fed_session *clients[SHARDS][CLIENTS];
	struct node nodes[NODES_MAX]; /* parents first */
	unsigned n_nodes;
	uint64_t trash_entries, removed_junctions;
};

struct change {
	struct node *node;
	struct fed_session *client;
	bool removes, may_be_full;
	uint32_t status;
};

static struct {
	unsigned nested_junctions, removed_hosts;
} reached;

/* ---- the model ---- */

static void add_node(struct tree *tree, struct node *parent, bool is_dir, unsigned number)
{
	struct node node = { .parent = parent, .level = parent->level + 1, .is_dir = is_dir };

	assert_true(tree->n_nodes < NODES_MAX);
	snprintf(node.name, sizeof(node.name), "%c%c", is_dir ? 'd' : 'f', '0' + number);
	snprintf(node.path, sizeof(node.path), "%.24s/%s", parent->path, node.name);
	tree->nodes[tree->n_nodes++] = node;
}

/* A step moves one entry of a removed volume, so that its host is often removed first. */
static void slow_down_moves(const struct federation *f)
{
	for (unsigned i = 0; i < SHARDS; i++)
		f->shards[i].meta->entry_extents = 1;
}

static void plant(struct tree *tree, uint32_t shard)
{
	struct federation *f = fed_new(SHARDS);
	const uint64_t top = fed_volume(f, CFS_INO_ROOT, "top", shard);

	*tree = (struct tree){ .f = f, .nodes[0] = { .is_dir = true, .path = "/top", .ino = top } };
	tree->n_nodes = 1;
	for (struct node *node = tree->nodes; node < tree->nodes + tree->n_nodes; node++) {
		for (unsigned i = 0; node->level < DEPTH && i < (node->level ? FAN_OUT : 1); i++)
			add_node(tree, node, true, i);
		for (unsigned i = 0; node->level == DEPTH && i < FILES; i++)
			add_node(tree, node, i == 0, i);
	}
	fed_result(fed_control(fed_at(f, top), CFS_CONTROL_AUTO_DEPTH, top, "", DEPTH));
	fed_result(fed_control(fed_at(f, top), CFS_CONTROL_TRASH, top, "", TRASH_SECONDS));
	for (unsigned id = 0; id < SHARDS; id++)
		for (unsigned i = 0; i < CLIENTS; i++)
			tree->clients[id][i] = fed_session(&f->shards[id], FED_CURRENT, NULL);
	f->records = true;
}

static bool has_children(const struct tree *tree, const struct node *dir)
{
	for (const struct node *node = dir + 1; node < tree->nodes + tree->n_nodes; node++)
		if (node->parent == dir && node->ino)
			return true;
	return false;
}

static bool is_junction(const struct node *node)
{
	return node->parent && cfs_shard_of(node->ino) != cfs_shard_of(node->parent->ino);
}

/* ---- checks ---- */

static struct cfs_tx *state_of(const struct federation *f, uint32_t shard)
{
	struct cfs_tx *t;

	assert_int_equal(cfs_ms_state_rd(f->shards[shard].meta, &t), 0);
	return t;
}

static void check_node(const struct tree *tree, const struct node *node)
{
	struct cfs_inode in;

	assert_int_equal(fed_resolve(tree->f, node->path), node->ino);
	if (!node->ino)
		return;
	assert_int_equal(
		cfs_ms_inode_get(state_of(tree->f, cfs_shard_of(node->ino)), node->ino, &in), 0);
	assert_int_equal(!!(in.flags & CFS_IF_VOLUME), node->level <= DEPTH);
	assert_int_equal(cfs_ms_auto_depth(&in), node->level < DEPTH ? DEPTH - node->level : 0);
	reached.nested_junctions += is_junction(node) && is_junction(node->parent);
}

static uint64_t count_trash(const struct federation *f)
{
	uint64_t entries = 0;

	for (unsigned i = 0; i < SHARDS; i++)
		entries += cfs_meta_volumes(f->shards[i].meta)->trash_entries;
	return entries;
}

/* Those that have different numbers after their type, on all shards. */
static uint64_t count_records(const struct federation *f, enum cfs_key_type type)
{
	uint64_t count = 0;
	MDB_val v;

	for (uint32_t shard = 0; shard < SHARDS; shard++)
		for (uint64_t id = 0; !cfs_ms_next_id(state_of(f, shard), type, &id, &v); id++)
			count++;
	return count;
}

static void check_tree(const struct tree *tree)
{
	fed_verify(tree->f);
	for (const struct node *node = tree->nodes; node < tree->nodes + tree->n_nodes; node++)
		if (!node->parent || node->parent->ino)
			check_node(tree, node);
		else
			assert_int_equal(node->ino, 0);
	assert_int_equal(count_trash(tree->f), tree->trash_entries);
	fed_forget_history(tree->f);
}

/* ---- changes ---- */

/* Creates the node, or removes it. */
static struct change begin(const struct tree *tree, struct node *node, unsigned client)
{
	const uint64_t dir = node->parent->ino;
	const struct change change = { .node = node,
				       .client = tree->clients[cfs_shard_of(dir)][client],
				       .removes = node->ino,
				       .may_be_full = has_children(tree, node) };

	slow_down_moves(tree->f);
	if (change.removes && !change.may_be_full)
		reached.removed_hosts += !cfs_ms_trash_is_host(
			state_of(tree->f, cfs_shard_of(node->ino)), node->ino);
	if (change.removes)
		fed_remove(change.client, dir, node->name, node->is_dir);
	else
		fed_make(change.client, dir, node->name, (node->is_dir ? S_IFDIR : S_IFREG) | 0755);
	return change;
}

/* A volume on another shard has an entry there too. */
static void conclude(struct tree *tree, struct change *changes, unsigned count)
{
	for (struct change *c = changes; c < changes + count; c++) {
		c->status = fed_wait(c->client);
		if (c->status || !c->removes)
			continue;
		tree->trash_entries += 1u + is_junction(c->node);
		tree->removed_junctions += is_junction(c->node);
	}
	for (const struct change *c = changes; c < changes + count; c++)
		if (!c->status)
			c->node->ino = c->removes ? 0 : fed_result(c->client);
	for (const struct change *c = changes; c < changes + count; c++) {
		if (!c->status)
			continue;
		if (c->removes)
			assert_true(c->status == ENOTEMPTY &&
				    (c->may_be_full || has_children(tree, c->node)));
		else
			assert_true(c->status == ENOENT && !c->node->parent->ino);
	}
}

static void toggle(struct tree *tree, struct node *node)
{
	struct change change = begin(tree, node, 0);

	conclude(tree, &change, 1);
	assert_int_equal(change.status, 0);
}

static void inject(struct federation *f, enum fault fault, uint32_t shard)
{
	if (fault == LOSS)
		fed_lose_messages(f);
	else if (fault == DUPLICATES)
		fed_replay(f);
	else
		fed_crash(&f->shards[shard], fault == CRASH_COMMITS);
	slow_down_moves(f);
}

/* As rm -rf does. In the end, only the volumes behind junctions keep their entries themselves. */
static void uproot(struct tree *tree)
{
	struct federation *f = tree->f;

	for (struct node *node = tree->nodes + tree->n_nodes - 1; node->parent; node--)
		if (node->ino)
			toggle(tree, node);
	check_tree(tree);
	for (unsigned left = MOVE_TICKS; left && count_records(f, CFS_KEY_TRASH_MOVING); left--)
		fed_run_ms(f, FED_TICK_MS);
	assert_int_equal(count_records(f, CFS_KEY_TRASH_MOVING), 0);
	assert_int_equal(count_records(f, CFS_KEY_TRASH_REMOVED), tree->removed_junctions);
	check_tree(tree);
	fed_free(f);
}

/* ---- each fault at each step ---- */

/* False once the change has fewer steps. */
static bool toggle_with_fault(struct tree *tree, struct node *node, enum fault fault,
			      uint32_t shard, unsigned steps)
{
	struct change change;
	bool running = true;

	tree->f->next_place = cfs_shard_of(node->parent->ino) + 1;
	change = begin(tree, node, 0);
	for (unsigned i = 0; i < steps && running; i++)
		running = fed_step(tree->f);
	inject(tree->f, fault, shard);
	conclude(tree, &change, 1);
	assert_int_equal(change.status, 0);
	check_tree(tree);
	return running;
}

/* The user is on shard 2, below a junction of shard 1, and makes a job that inherits on shard 0. */
static void test_every_step(void **state)
{
	struct tree tree;
	struct node *user = &tree.nodes[1], *job = &tree.nodes[2];

	(void)state;
	plant(&tree, 1);
	tree.f->next_place = 2;
	toggle(&tree, user);
	for (enum fault fault = 0; fault < FAULTS; fault++) {
		for (uint32_t shard = 0; shard < (fault < LOSS ? SHARDS : 1); shard += 2) {
			unsigned steps = 0;

			for (bool running = true; running; steps++) {
				running = toggle_with_fault(&tree, job, fault, shard, steps);
				running |= toggle_with_fault(&tree, job, fault, shard, steps);
			}
			assert_true(steps > 5); /* three entries and two messages at least */
		}
	}
	uproot(&tree);
}

/* ---- racing clients ---- */

static void disturb(struct federation *f)
{
	for (unsigned left = fed_random(f, 12); left; left--) {
		fed_step(f);
		if (!fed_random(f, 8))
			inject(f, (enum fault)fed_random(f, FAULTS), fed_random(f, SHARDS));
	}
}

static void race(struct tree *tree)
{
	struct change changes[CLIENTS];
	uint64_t busy = 0;
	unsigned count = 0;

	for (unsigned tries = 0; tries < NODES_MAX && count < CLIENTS; tries++) {
		const unsigned index = 1 + fed_random(tree->f, tree->n_nodes - 1);

		if (busy >> index & 1 || !tree->nodes[index].parent->ino)
			continue;
		busy |= 1ull << index;
		changes[count] = begin(tree, &tree->nodes[index], count);
		count++;
		disturb(tree->f);
	}
	conclude(tree, changes, count);
}

static void test_racing_clients(void **state)
{
	const char *text = getenv("T_SEED"), *lane = getenv("T_LANE");
	const uint64_t first = text ? strtoull(text, NULL, 10) : 1;
	const unsigned seeds = lane && !strcmp(lane, "long") ? 200 : 6;
	struct tree tree;

	(void)state;
	for_each_seed(seed, first, seeds) {
		print_message("# seed %llu\n", (unsigned long long)seed);
		plant(&tree, seed % SHARDS);
		tree.f->random = seed << 32;
		for (unsigned round = 0; round < ROUNDS; round++) {
			race(&tree);
			if (round % 4 == 0)
				check_tree(&tree);
		}
		uproot(&tree);
	}
	assert_true(search_seed || reached.nested_junctions > 0);
}

/* The whole tree is on one shard, so each volume's entries move through all those above it. */
static void test_removed_hosts(void **state)
{
	(void)state;
	for (uint32_t shard = 0; shard < 2; shard++) {
		struct tree tree;

		plant(&tree, 0);
		for (struct node *node = tree.nodes + 1; node < tree.nodes + tree.n_nodes; node++) {
			tree.f->next_place = shard;
			toggle(&tree, node);
		}
		reached.removed_hosts = 0;
		uproot(&tree);
		assert_true(reached.removed_hosts > 0);
	}
}

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(test_every_step),
					    cmocka_unit_test(test_racing_clients),
					    cmocka_unit_test(test_removed_hosts) };

	search_select(argc, argv, "test_racing_clients");
	return cmocka_run_group_tests(tests, NULL, NULL);
}
