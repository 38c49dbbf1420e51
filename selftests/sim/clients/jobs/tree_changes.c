// SPDX-License-Identifier: MIT
/* tree_changes.c - changes a tree of trees.h and its model. It leaves out what the kernel refuses. */
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <sys/xattr.h>

#include "selftests/sim/clients/jobs/trees.h"

static uint64_t last_serial;

static const char *name_at(struct place place)
{
	return tree_names[place.index];
}

static void put(struct place place, struct tree_node *node)
{
	if (node_at(place))
		node_at(place)->n_names--;
	place.dir->entries[place.index] = node;
	if (node)
		node->n_names++;
	if (node && S_ISDIR(node->mode))
		node->parent = place.dir;
}

/* The error for the removal of @node, which may be NULL. */
static int removal_error(const struct tree_node *node)
{
	for (unsigned i = 0; node && i < TREE_NAMES; i++)
		if (node->entries[i])
			return ENOTEMPTY;
	return 0;
}

/* ---- content ---- */

static void clear_setid(struct tree_node *node)
{
	node->mode &= ~(uint32_t)S_ISUID;
}

static bool write_and_close(const struct visit *v, struct tree_node *node,
			    const struct open_file *file)
{
	bool ok = true;

	if (!one_in(3)) {
		node->content = ++last_serial;
		ok = visit_returns(v, sys_write(file, &node->content, sizeof(node->content), 0), 0);
		if (v->process->unprivileged)
			clear_setid(node);
	}
	return visit_returns(v, sys_close(file), 0) && ok;
}

static bool rewrite(const struct visit *v, struct tree_node *node)
{
	const int truncates = one_in(2) ? O_TRUNC : 0;
	struct open_file file;
	bool ok;

	v->process->unprivileged = one_in(2);
	ok = visit_returns(v, sys_open(v->process, node->ino, O_WRONLY | truncates, &file), 0);
	if (truncates)
		node->content = 0;
	if (truncates && v->process->unprivileged)
		clear_setid(node);
	ok = ok && write_and_close(v, node, &file);
	v->process->unprivileged = false;
	return ok;
}

/* Only the caller's own ordinary file may be opened without the kernel's check of permissions. */
static bool create_again(const struct visit *v, struct place place)
{
	struct tree_node *node = node_at(place);
	const uint32_t wanted = S_IRUSR | S_IWUSR;
	const bool opens = !node->uid && (node->mode & (S_ISUID | wanted)) == wanted;
	struct open_file file;
	const int err = sys_create_again(v->process, place.dir->ino, name_at(place), &file);

	if (visit_returns(v, err, opens ? 0 : ESTALE))
		return err || write_and_close(v, node, &file);
	if (!err)
		sys_close(&file);
	return false;
}

static bool protect(const struct visit *v, const struct tree_node *node)
{
	struct open_file file;
	int err;

	if (!visit_returns(v, sys_set_immutable(v->process, node->ino, true), 0))
		return false;
	err = sys_open(v->process, node->ino, O_WRONLY, &file);
	if (!err)
		sys_close(&file);
	return visit_returns(v, err, EPERM) &&
	       visit_returns(v, sys_set_immutable(v->process, node->ino, false), 0);
}

/* ---- new names ---- */

static bool create_file(const struct visit *v, struct place place, struct tree_node *node)
{
	const bool is_linked_later = one_in(4);
	const uint64_t dir = place.dir->ino;
	struct process *p = v->process;
	struct open_file file;
	bool ok;

	if (!visit_returns(v, sys_create(p, dir, is_linked_later ? NULL : name_at(place), &file),
			   0))
		return false;
	node->ino = file.inode->ino;
	put(place, node);
	ok = !is_linked_later || visit_returns(v, sys_link(p, node->ino, dir, name_at(place)), 0);
	if (ok)
		return write_and_close(v, node, &file);
	sys_close(&file);
	return false;
}

static bool make(const struct visit *v, struct place place)
{
	static const uint32_t modes[] = { S_IFREG | 0644, S_IFREG | 0644, S_IFREG | 0644,
					  S_IFDIR | 0755, S_IFDIR | 0700, S_IFLNK | 0777,
					  S_IFIFO | 0600 };
	struct cfs_mk mk = { .dir = place.dir->ino, .name = name_at(place) };
	struct tree_node *node = zeroed(sizeof(*node));
	char target[NAME_BYTES];

	node->mode = mk.mode = modes[pick(CFS_ARRAY_SIZE(modes))];
	if (S_ISREG(node->mode))
		return create_file(v, place, node);
	if (S_ISLNK(node->mode)) {
		node->content = ++last_serial;
		snprintf(target, sizeof(target), "%08" PRIu64, node->content);
		mk.target = target;
	}
	if (!visit_returns(v, sys_make(v->process, mk, &node->ino), 0))
		return false;
	put(place, node);
	return true;
}

static bool link_other(const struct visit *v, struct place place)
{
	struct tree_node *node;
	struct place other;

	if (!visit_walk(v, &other))
		return false;
	node = node_at(other);
	if (!node || S_ISDIR(node->mode))
		return true;
	put(place, node);
	return visit_returns(v, sys_link(v->process, node->ino, place.dir->ino, name_at(place)), 0);
}

/* ---- old names ---- */

static bool remove_name(const struct visit *v, struct place place)
{
	const bool is_dir = S_ISDIR(node_at(place)->mode);
	const int expected = removal_error(node_at(place));

	if (!expected)
		put(place, NULL);
	return visit_returns(v, sys_remove(v->process, place.dir->ino, name_at(place), is_dir),
			     expected);
}

static bool is_within(const struct tree_node *dir, const struct tree_node *ancestor)
{
	while (dir && dir != ancestor)
		dir = dir->parent;
	return dir;
}

static bool move(const struct visit *v, struct place from)
{
	struct tree_node *moved = node_at(from), *other;
	unsigned flags = 0;
	struct place to;
	int expected;

	if (!visit_walk(v, &to))
		return false;
	other = node_at(to);
	if (other == moved || is_within(to.dir, moved) || is_within(from.dir, other))
		return true;
	if (other && (S_ISDIR(other->mode) != S_ISDIR(moved->mode) || one_in(3)))
		flags = RENAME_EXCHANGE;
	else if (!other && one_in(3))
		flags = RENAME_NOREPLACE;
	expected = flags ? 0 : removal_error(other);
	if (!expected) {
		put(to, moved);
		put(from, flags & RENAME_EXCHANGE ? other : NULL);
	}
	return visit_returns(v,
			     sys_rename(v->process, from.dir->ino, name_at(from), to.dir->ino,
					name_at(to), flags),
			     expected);
}

/* ---- attributes ---- */

static bool set_xattr(const struct visit *v, struct tree_node *node)
{
	static const uint32_t choices[] = { 0, XATTR_CREATE, XATTR_REPLACE, CFS_XATTR_REMOVE };
	const uint32_t flags = choices[pick(CFS_ARRAY_SIZE(choices))];
	const uint64_t serial = flags == CFS_XATTR_REMOVE ? 0 : ++last_serial;
	const cfs_le64 value = cfs_cpu_to_le64(serial);
	const unsigned i = pick(TREE_XATTRS);
	const struct cfs_setxattr set = { tree_xattrs[i], &value, serial ? sizeof(value) : 0,
					  .flags = flags };
	int expected = 0;

	if (flags == XATTR_CREATE && node->xattrs[i])
		expected = EEXIST;
	else if (flags && flags != XATTR_CREATE && !node->xattrs[i])
		expected = ENODATA;
	else
		node->xattrs[i] = serial;
	return visit_returns(v, sys_setxattr(v->process, node->ino, &set), expected);
}

/* As cp(1) does it. */
static bool set_mode_by_acl(const struct visit *v, struct tree_node *node)
{
	static const uint16_t tags[] = { ACL_OTHER, ACL_GROUP_OBJ, ACL_USER_OBJ };
	struct {
		struct posix_acl_xattr_header header;
		struct posix_acl_xattr_entry entries[3];
	} acl = { .header.a_version = htole32(POSIX_ACL_XATTR_VERSION) };
	const struct cfs_setxattr set = { "system.posix_acl_access", &acl, .size = sizeof(acl) };

	node->mode = (node->mode & ~(uint32_t)ACCESSPERMS) | pick(ACCESSPERMS + 1);
	for (unsigned i = 0; i < CFS_ARRAY_SIZE(tags); i++)
		acl.entries[2 - i] = (struct posix_acl_xattr_entry){
			htole16(tags[i]), htole16(node->mode >> 3 * i & S_IRWXO), UINT32_MAX
		};
	return visit_returns(v, sys_setxattr(v->process, node->ino, &set), 0);
}

static bool set_mode_or_owner(const struct visit *v, struct tree_node *node)
{
	const struct cfs_setattr set = { .valid = one_in(3) ? CFS_SA_UID : CFS_SA_MODE,
					 .mode = pick(ACCESSPERMS + 1) | (one_in(2) ? S_ISUID : 0),
					 .uid = pick(2) };

	if (set.valid & CFS_SA_MODE)
		node->mode = (node->mode & S_IFMT) | set.mode;
	else
		node->uid = set.uid;
	if (set.valid & CFS_SA_UID && !S_ISDIR(node->mode))
		clear_setid(node);
	return visit_returns(v, sys_setattr(v->process, node->ino, &set), 0);
}

static bool change_inode(const struct visit *v, struct place place)
{
	struct tree_node *node = node_at(place);

	if (S_ISREG(node->mode) && one_in(2)) {
		if (one_in(4))
			return one_in(2) ? protect(v, node) : create_again(v, place);
		return rewrite(v, node);
	}
	if (!S_ISFIFO(node->mode) && one_in(2))
		return set_xattr(v, node);
	return one_in(4) ? set_mode_by_acl(v, node) : set_mode_or_owner(v, node);
}

bool visit_change(const struct visit *v)
{
	struct place place;

	if (!visit_walk(v, &place))
		return false;
	if (!node_at(place))
		return one_in(5) ? link_other(v, place) : make(v, place);
	if (!S_ISLNK(node_at(place)->mode) && one_in(2))
		return change_inode(v, place);
	return one_in(3) ? remove_name(v, place) : move(v, place);
}
