// SPDX-License-Identifier: MIT
/*
 * rollback.c - see rollback.h.
 *
 * Only what differs is replaced, so directories keep their snapshots, quotas and schedules. Separate
 * clones share no inode, so a last walk joins the hard links again.
 *
 * A file normally stays until its replacement is complete. If a quota has no space for both, all that
 * differs is removed first; the backup snapshot still has it.
 */
#include "tools/claudefs/volume/rollback.h"

#include "tools/claudefs/inode_number.h"
#include "tools/claudefs/volume/report.h"
#include "tools/claudefs/volume/rollback_quota.h"
#include "tools/claudefs/volume/walk.h"

#include <claudefs/wire_shard.h>
#include <fcntl.h>
#include <linux/limits.h>
#include <search.h>
#include <stdlib.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

enum phase { PHASE_REPLACE, PHASE_SHORT_OF_SPACE, PHASE_CLEAR, PHASE_REFILL };

struct rollback {
	enum phase phase;
	struct walk walk;
	const struct tree *tree;
	const char *backup;
	char temporary[32];
	struct volume_size *size;
	void *links; /* a tsearch(3) tree of struct link */
};

/* The first name of a file that has several. */
struct link {
	uint64_t source_ino, ino;
	char path[];
};

static struct rollback *rollback_of(struct walk *walk)
{
	return cfs_container_of(walk, struct rollback, walk);
}

/* ---- owners ---- */

static bool check_owner(struct walk *walk, const struct walk_pair *pair)
{
	const struct statx *old = &pair->old.st, *new = &pair->new.st;

	if (!walk_exists(&pair->old) || !walk_exists(&pair->new))
		return false;
	if (old->stx_uid == new->stx_uid && old->stx_gid == new->stx_gid)
		return true;
	walk_fail(walk, pair, "its owner and group cannot be restored: ask its owner or root");
	return false;
}

int rollback_check_owners(const struct tree *source, const struct tree *clone)
{
	struct walk check = { .visit = check_owner, .top = clone->path };

	walk_trees(&check, source->parent, source->name, clone->parent, clone->name);
	return check.errors ? CMD_FAIL : CMD_OK;
}

/* ---- files and subtrees ---- */

static bool check_saved(struct walk *walk, const struct walk_pair *pair)
{
	if (walk_is_volume(pair))
		walk_fail(walk, pair, "it is a volume, and is left as it is");
	else if (walk_exists(&pair->new) && !walk_is_dir(&pair->new) && !walk_same_data(pair))
		walk_fail(walk, pair, "it was written during the restore, and is left as it is");
	return !walk->errors && walk_is_dir(&pair->new);
}

static bool is_saved(const struct rollback *r, const struct walk_pair *pair, const char *path)
{
	REPORT_TEXT *copy = report_join(r->backup, pair->path, "");
	struct walk check = { .visit = check_saved, .top = path };

	walk_trees(&check, AT_FDCWD, copy, pair->new.parent, pair->new.name);
	return !check.errors;
}

static int put_in_place(const struct rollback *r, const struct walk_entry *entry)
{
	return renameat(entry->parent, r->temporary, entry->parent, entry->name) ? errno : 0;
}

static int replace(struct rollback *r, const struct walk_pair *pair)
{
	static const struct walk_entry nothing;
	REPORT_TEXT *path = report_join(r->walk.top, pair->path, "");
	const struct walk_entry *old = r->phase == PHASE_CLEAR ? &nothing : &pair->old,
				*new = &pair->new;
	const struct tree from = { old->parent, old->name, path };
	const struct tree to = { new->parent, new->name, path };
	const struct tree temporary = { new->parent, r->temporary, path };
	struct volume_size size = { 0 }, removed = { 0 };
	int code = CMD_OK;

	if (walk_exists(old))
		code = (r->phase == PHASE_REPLACE ? tree_try_clone : tree_clone)(
			&from, walk_exists(new) ? &temporary : &to, &size);
	if (code == TREE_OVER_QUOTA) {
		r->phase = PHASE_SHORT_OF_SPACE;
		return CMD_OK;
	}
	if (code)
		return code;
	if (walk_is_dir(new))
		rollback_warn_of_quotas(path);
	if ((walk_exists(old) &&
	     rollback_check_owners(&from, walk_exists(new) ? &temporary : &to)) ||
	    (walk_exists(new) && !is_saved(r, pair, path)))
		code = CMD_FAIL;
	else if (walk_exists(new) && (!walk_exists(old) || walk_is_dir(old) || walk_is_dir(new)))
		code = tree_remove(&to, &removed);
	if (!code && walk_exists(old) && walk_exists(new))
		code = args_status(path, put_in_place(r, new));
	if (code && walk_exists(old) && walk_exists(new))
		(void)tree_remove(&temporary, &removed);
	r->size->bytes += size.bytes;
	r->size->inodes += size.inodes;
	return code;
}

/* Read-only directories need changes too. The second walk sets their modes. */
static void make_writable(const struct walk_entry *dir)
{
	if (geteuid() && dir->st.stx_uid == geteuid() && ~dir->st.stx_mode & S_IRWXU)
		(void)!fchmodat(dir->parent, dir->name, (dir->st.stx_mode & ALLPERMS) | S_IRWXU,
				AT_SYMLINK_NOFOLLOW);
}

/* A snapshot has a junction as an empty, read-only directory, and not with its root's number. */
static bool was_this_volume(const struct walk_pair *pair)
{
	const struct statx *old = &pair->old.st, *new = &pair->new.st;

	if (cfs_shard_of(old->stx_ino) != cfs_shard_of(new->stx_ino))
		return old->stx_mode == (S_IFDIR | 0555) && !old->stx_size;
	return cfs_ino_live(old->stx_ino) == new->stx_ino;
}

static bool visit(struct walk *walk, const struct walk_pair *pair)
{
	if (rollback_of(walk)->phase == PHASE_SHORT_OF_SPACE)
		return false;
	if (walk_is_mount(pair) || walk_is_volume(pair)) {
		if (walk_exists(&pair->old) && !was_this_volume(pair))
			walk_fail(walk, pair,
				  "it is now a volume or a mount point, and is left as it is");
		return false;
	}
	if (walk_is_dir(&pair->new) &&
	    (walk_is_dir(&pair->old) || (!walk_exists(&pair->old) && walk_has_volumes(pair)))) {
		make_writable(&pair->new);
		return true;
	}
	if (!walk_unchanged(pair)) {
		progress_hide(&walk->progress);
		walk->errors += replace(rollback_of(walk), pair) != CMD_OK;
	}
	return false;
}

/* ---- the attributes of directories ---- */

/* Gives @to the value that @from has, or none, for each name that @listed has. */
static int copy_xattrs(int listed, int from, int to)
{
	static char names[XATTR_LIST_MAX], wanted[XATTR_SIZE_MAX], present[XATTR_SIZE_MAX];
	const ssize_t size = flistxattr(listed, names, sizeof(names));

	for (const char *name = names; name < names + cfs_max(size, 0); name += strlen(name) + 1) {
		const ssize_t len = fgetxattr(from, name, wanted, sizeof(wanted));

		if (len < 0 && (errno != ENODATA || fremovexattr(to, name)))
			return errno;
		if (len < 0 || (fgetxattr(to, name, present, sizeof(present)) == len &&
				memcmp(wanted, present, (size_t)len) == 0))
			continue;
		if (fsetxattr(to, name, wanted, (size_t)len, 0))
			return errno;
	}
	return size < 0 ? errno : 0;
}

int rollback_copy_attributes(int from, int to)
{
	struct stat wanted, st;
	int err = copy_xattrs(to, from, to);

	if (!err)
		err = copy_xattrs(from, from, to);
	if (err || fstat(from, &wanted) || fstat(to, &st))
		return err ? err : errno;
	if ((st.st_uid != wanted.st_uid || st.st_gid != wanted.st_gid) &&
	    fchown(to, wanted.st_uid, wanted.st_gid))
		return errno;
	if (st.st_mode != wanted.st_mode && fchmod(to, wanted.st_mode & ALLPERMS))
		return errno;
	if (memcmp(&st.st_mtim, &wanted.st_mtim, sizeof(st.st_mtim)) != 0 &&
	    futimens(to, (const struct timespec[]){ wanted.st_atim, wanted.st_mtim }))
		return errno == EPERM ? 0 : errno; /* only the owner can */
	return 0;
}

/* ---- hard links ---- */

static int by_source(const void *a, const void *b)
{
	const struct link *x = a, *y = b;

	return (x->source_ino > y->source_ino) - (x->source_ino < y->source_ino);
}

/* Users may change the tree meanwhile, so the link is made through a checked descriptor. */
static int join(const struct rollback *r, const struct link *first, const struct walk_entry *entry)
{
	REPORT_TEXT *path = report_join(r->tree->name, first->path, "");
	VOLUME_FD file = openat(r->tree->parent, path, O_PATH | O_NOFOLLOW | O_CLOEXEC);
	char proc[32];
	struct stat st;
	int err;

	if (file < 0 || inode_stat(file, "", &st, 0))
		return errno;
	if (st.st_ino != first->ino)
		return ESTALE;
	snprintf(proc, sizeof(proc), "/proc/self/fd/%d", file);
	if (linkat(AT_FDCWD, proc, entry->parent, r->temporary, AT_SYMLINK_FOLLOW))
		return errno;
	err = put_in_place(r, entry);
	if (err)
		(void)unlinkat(entry->parent, r->temporary, 0);
	return err;
}

static bool is_faithful(const struct walk_pair *pair)
{
	struct walk_pair copy = *pair;

	copy.new.st.stx_ino = copy.old.st.stx_ino;
	return walk_same_data(&copy);
}

static bool visit_link(struct walk *walk, const struct walk_pair *pair)
{
	struct rollback *r = rollback_of(walk);
	struct link *link, *first;

	if (walk_is_dir(&pair->old) && walk_is_dir(&pair->new) && !walk_is_mount(pair) &&
	    !walk_is_volume(pair)) {
		make_writable(&pair->new);
		return true;
	}
	if (walk_is_dir(&pair->old) || pair->old.st.stx_nlink < 2 || !is_faithful(pair))
		return false;
	link = report_need(malloc(sizeof(*link) + strlen(pair->path) + 1));
	*link = (struct link){ .source_ino = pair->old.st.stx_ino, .ino = pair->new.st.stx_ino };
	memcpy(link->path, pair->path, strlen(pair->path) + 1);
	first = *(struct link **)report_need(tsearch(link, &r->links, by_source));
	if (first->ino != link->ino)
		walk_check(walk, pair, join(r, first, &pair->new));
	if (first != link)
		free(link);
	return false;
}

static void leave(struct walk *walk, const struct walk_pair *pair)
{
	walk_check(walk, pair, rollback_copy_attributes(pair->old.self, pair->new.self));
}

int rollback(const char *source, const struct tree *tree, const char *backup,
	     struct volume_size *size)
{
	struct rollback r = {
		.walk = { .visit = visit, .top = tree->path, .shows_progress = true },
		.tree = tree,
		.backup = backup,
		.size = size,
	};

	snprintf(r.temporary, sizeof(r.temporary), ".claudefs-restore-%d", getpid());
	walk_trees(&r.walk, AT_FDCWD, source, tree->parent, tree->name);
	if (r.phase == PHASE_SHORT_OF_SPACE) {
		if (rollback_check_quotas(source, tree))
			return CMD_FAIL;
		*size = (struct volume_size){ 0 };
		r.phase = PHASE_CLEAR;
		walk_trees(&r.walk, AT_FDCWD, source, tree->parent, tree->name);
		r.phase = PHASE_REFILL;
		walk_trees(&r.walk, AT_FDCWD, source, tree->parent, tree->name);
		if (r.walk.errors)
			args_fail(
				tree->path,
				"files were removed to fit a quota, but count while they are open: close them or raise the limit, and repeat the restore");
	}
	r.walk.visit = visit_link;
	r.walk.leave = leave;
	walk_trees(&r.walk, AT_FDCWD, source, tree->parent, tree->name);
	tdestroy(r.links, free);
	return r.walk.errors ? CMD_FAIL : CMD_OK;
}
