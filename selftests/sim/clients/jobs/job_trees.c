// SPDX-License-Identifier: MIT
/* job_trees.c - visits the trees of trees.h, and compares them with their models. */
#include "selftests/sim/clients/faults.h"
#include "selftests/sim/clients/jobs/trees.h"

#define TREES 2u
#define STEPS_MAX 12u
#define DEPTH_MAX 4u
#define PAUSE_MAX_NS (4 * SECOND) /* It lets a storm of recalls end. */

const char *const tree_names[TREE_NAMES] = { "a", "bb", "a-name-of-24-characters.", "d" };
const char *const tree_xattrs[TREE_XATTRS] = { "user.one", "user.other" };

static struct small_tree *trees[TREES];

static bool may_have_lost_changes(const struct small_tree *t)
{
	for (unsigned i = 0; i < MOUNTS_MAX; i++)
		if (t->writers[i] && was_exposed(t->writers[i], EXPOSED_DIRTY, t->begin_ns))
			return true;
	return false;
}

static bool is_owner(const struct visit *v)
{
	return v->tree->owner == v->process;
}

static bool shows(const struct visit *v, const char *what, uint64_t value, uint64_t expected)
{
	if (value == expected || !is_owner(v))
		return value == expected;
	if (!may_have_lost_changes(v->tree))
		fail("%s of %s shows %s %#" PRIx64 ", and not %#" PRIx64, v->process->call,
		     v->tree->name, what, value, expected);
	v->tree->is_abandoned = true;
	return false;
}

bool visit_returns(const struct visit *v, int err, int expected)
{
	if (err == expected || !is_owner(v))
		return err == expected;
	if (!err)
		return shows(v, "the result", 0, (uint64_t)expected);
	if (!may_have_lost_changes(v->tree) && !may_lose_intents(0))
		succeeded(v->process, err, v->tree->name);
	v->tree->is_abandoned = true;
	return false;
}

static bool look_up(const struct visit *v, uint64_t dir, const char *name, uint64_t expected)
{
	uint64_t ino;

	return visit_returns(v, sys_lookup(v->process, dir, name, &ino), 0) &&
	       shows(v, name, ino, expected);
}

bool visit_walk(const struct visit *v, struct place *ret_place)
{
	struct place place = { .dir = &v->tree->root };

	if (!look_up(v, v->tree->top, v->tree->name, place.dir->ino))
		return false;
	for (unsigned depth = 1;; depth++) {
		struct tree_node *node;

		place.index = pick(TREE_NAMES);
		node = node_at(place);
		if (!look_up(v, place.dir->ino, tree_names[place.index], node ? node->ino : 0))
			return false;
		if (!node || !S_ISDIR(node->mode) || depth == DEPTH_MAX || one_in(3))
			break;
		place.dir = node;
	}
	*ret_place = place;
	return true;
}

/* ---- checks ---- */

static bool check_attributes_of(const struct visit *v, const struct tree_node *node)
{
	uint32_t nlink = S_ISDIR(node->mode) ? 2 : node->n_names;
	uint64_t size = node->content ? sizeof(node->content) : 0;
	struct cfs_attr attr;

	for (unsigned i = 0; i < TREE_NAMES; i++) {
		size += node->entries[i] != NULL;
		nlink += node->entries[i] && S_ISDIR(node->entries[i]->mode);
	}
	return visit_returns(v, sys_stat(v->process, node->ino, &attr), 0) &&
	       shows(v, "the mode", cfs_le32_to_cpu(attr.mode), node->mode) &&
	       shows(v, "the owner", cfs_le32_to_cpu(attr.uid), node->uid) &&
	       shows(v, "the link count", cfs_le32_to_cpu(attr.nlink), nlink) &&
	       shows(v, "the size", cfs_le64_to_cpu(attr.size), size);
}

static bool check_xattr(const struct visit *v, const struct tree_node *node)
{
	const unsigned i = pick(TREE_XATTRS);
	const uint64_t expected = node->xattrs[i];
	struct iovec value;

	if (!visit_returns(v, sys_getxattr(v->process, node->ino, tree_xattrs[i], &value),
			   expected ? 0 : ENODATA))
		return false;
	return !expected || (shows(v, "the length", value.iov_len, sizeof(expected)) &&
			     shows(v, tree_xattrs[i], cfs_get_le64(value.iov_base), expected));
}

/* The names differ in their lengths. */
static bool check_xattr_names(const struct visit *v, const struct tree_node *node)
{
	struct iovec names;
	size_t size = 0;

	for (unsigned i = 0; i < TREE_XATTRS; i++)
		size += node->xattrs[i] ? strlen(tree_xattrs[i]) + 1 : 0;
	return visit_returns(v, sys_getxattr(v->process, node->ino, NULL, &names), 0) &&
	       shows(v, "the length", names.iov_len, size);
}

static bool lists(const struct visit *v, const struct listed *listed, const char *name,
		  const struct tree_node *node)
{
	const struct listed_entry *e = listed->entries, *end = e + listed->n;

	while (e < end && strcmp(e->name, name) != 0)
		e++;
	return shows(v, name, e < end ? e->ino : 0, node ? node->ino : 0) &&
	       (!node || shows(v, "the type", e->mode & S_IFMT, node->mode & S_IFMT));
}

static bool check_listing(const struct visit *v, const struct tree_node *dir)
{
	struct listed listed;
	unsigned n = 2;

	if (!visit_returns(v, sys_list(v->process, dir->ino, &listed), 0) ||
	    !lists(v, &listed, ".", dir) || (dir->parent && !lists(v, &listed, "..", dir->parent)))
		return false;
	for (unsigned i = 0; i < TREE_NAMES; i++) {
		if (!lists(v, &listed, tree_names[i], dir->entries[i]))
			return false;
		n += dir->entries[i] != NULL;
	}
	return shows(v, "the number of entries", listed.n, n);
}

static bool check_directory(const struct visit *v, const struct tree_node *dir)
{
	char path[2 * NAME_BYTES];
	struct statvfs stat;

	if (!one_in(3))
		return check_listing(v, dir);
	if (dir->parent && one_in(2))
		return look_up(v, dir->ino, "..", dir->parent->ino);
	if (one_in(3))
		return visit_returns(v, sys_statfs(v->process, dir->ino, &stat), 0);
	if (one_in(3))
		return visit_returns(v, sys_sync_dir(v->process, dir->ino), 0);
	snprintf(path, sizeof(path), "%s/%s", tree_names[pick(TREE_NAMES)],
		 tree_names[pick(TREE_NAMES)]);
	sys_look_ahead(v->process, dir->ino, path);
	return true;
}

static bool check_file(const struct visit *v, const struct tree_node *node)
{
	struct open_file file;
	uint64_t content;
	bool ok;

	if (!visit_returns(v, sys_open(v->process, node->ino, O_RDONLY, &file), 0))
		return false;
	ok = visit_returns(v, sys_read(&file, &content, sizeof(content), 0), 0) &&
	     shows(v, "the content", content, node->content);
	return visit_returns(v, sys_close(&file), 0) && ok;
}

static bool check_symlink(const struct visit *v, const struct tree_node *node)
{
	const char *target;

	return visit_returns(v, sys_readlink(v->process, node->ino, &target), 0) &&
	       shows(v, "the target", strtoull(target, NULL, 10), node->content);
}

static bool check(const struct visit *v)
{
	const struct tree_node *node;
	struct place place;

	if (!visit_walk(v, &place))
		return false;
	if (is_owner(v) && v->tree->last_writer != v->process->mount)
		reach(SAW_TREE_HANDOVER);
	node = node_at(place) && !one_in(4) ? node_at(place) : place.dir;
	if (one_in(3) || S_ISFIFO(node->mode))
		return check_attributes_of(v, node);
	if (one_in(3))
		return one_in(3) ? check_xattr_names(v, node) : check_xattr(v, node);
	if (S_ISDIR(node->mode))
		return check_directory(v, node);
	return S_ISREG(node->mode) ? check_file(v, node) : check_symlink(v, node);
}

/* ---- the job ---- */

static struct small_tree *plant(struct process *p)
{
	static unsigned n_trees;
	struct small_tree *t = zeroed(sizeof(*t));

	snprintf(t->name, sizeof(t->name), "tree%u", n_trees++);
	t->top = tree.dirs[pick(DIRS)];
	t->begin_ns = now();
	t->writers[p->mount->id] = p->mount;
	t->root.mode = S_IFDIR | 0755;
	if (succeeded(p, sys_mkdir(p, t->top, t->name, &t->root.ino), t->name))
		return t;
	free(t);
	return NULL;
}

static bool step(const struct visit *v, bool writes)
{
	if (!writes || !is_owner(v) || one_in(3))
		return check(v);
	v->tree->last_writer = v->tree->writers[v->process->mount->id] = v->process->mount;
	reach(SAW_TREE_CHANGE);
	return visit_change(v);
}

void job_tree(struct process *p)
{
	struct small_tree **slot = &trees[pick(TREES)];
	struct visit v = { .process = p, .tree = *slot };
	const bool writes = !one_in(3);
	bool ok = true;

	if (!v.tree || v.tree->is_abandoned || may_have_lost_changes(v.tree) ||
	    (v.tree->owner && v.tree->owner->mount->crashed))
		v.tree = *slot = plant(p);
	if (!v.tree)
		return;
	if (!v.tree->owner)
		v.tree->owner = p;
	task_wake_one(trees);
	for (unsigned n = 1 + pick(STEPS_MAX); ok && n && !is_ending(p); n--)
		ok = step(&v, writes);
	if (is_owner(&v))
		v.tree->owner = NULL;
	if (!world.ending)
		task_sleep(between(0, one_in(3) ? 10 * MS : PAUSE_MAX_NS));
	if (!world.ending && one_in(2))
		task_wait(trees, task_clock() + PAUSE_MAX_NS);
}
