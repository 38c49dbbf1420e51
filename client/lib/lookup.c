// SPDX-License-Identifier: MIT
/* lookup.c - lookup, the path walk and readlink. */
#include "client/lib/lookup.h"

#include "client/lib/abi.h"
#include "client/lib/permission.h"
#include "client/lib/upcall.h"

enum { LINKS_MAX = 40 };

int cfs_lib_enter_dir(struct cfs_lib_call *call, uint64_t dir, const char *name,
		      struct cfs_attr *ret_dir_attr)
{
	int rc;

	if (!name || !*name || strchr(name, '/'))
		return -EINVAL;
	rc = cfs_perm_search(call, dir, ret_dir_attr);
	return !rc && strlen(name) > CFS_NAME_MAX ? -ENAMETOOLONG : rc;
}

int cfs_lib_stat(struct cfs_lib_call *call, uint64_t ino, struct cfs_attr *ret_attr)
{
	struct cfs_entry entry = { .attr_timeout = 0 };
	const int err = ino ? cfs_fs_resolve(&call->op, ino, &entry) : ESTALE;

	/* No recall announces that a removed file has been freed, so its attributes are not kept. */
	if (!err && !entry.attr.nlink) {
		cfs_dcache_drop_attr(call->fs->c->dcache, ino);
		entry.attr_timeout = 0;
	}
	if (!err) {
		cfs_upcall_store(call, 0, NULL, &entry);
		*ret_attr = entry.attr;
	}
	return cfs_lib_step(call, err);
}

int cfs_lib_find(struct cfs_lib_call *call, uint64_t dir, const char *name,
		 enum cfs_lookup_attr want, struct cfs_attr *ret_attr)
{
	struct cfs_entry entry;
	int err;

	if (dir == call->fs->root && cfs_lib_is_dots(name))
		return cfs_lib_stat(call, dir, ret_attr);
	err = cfs_fs_lookup(&call->op, dir, name, want, &entry);
	if (!err) {
		cfs_upcall_store(call, dir, name, &entry);
		err = entry.attr.ino ? 0 : ENOENT;
	}
	if (!err)
		*ret_attr = entry.attr;
	return cfs_lib_step(call, err);
}

static int lookup(struct cfs_lib_call *call, uint64_t dir, const char *name,
		  enum cfs_lookup_attr want, struct cfs_attr *ret_attr)
{
	struct cfs_attr dir_attr;
	const int rc = cfs_lib_enter_dir(call, dir, name, &dir_attr);

	return rc ? rc : cfs_lib_find(call, dir, name, want, ret_attr);
}

int claudefs_lookup(struct claudefs *fs, const struct claudefs_caller *caller, uint64_t dir,
		    const char *name, struct claudefs_attr *ret_attr)
{
	struct cfs_lib_call call;
	struct cfs_attr attr;
	int rc = cfs_lib_begin(&call, fs, caller);

	if (rc)
		return rc;
	rc = lookup(&call, cfs_lib_ino(fs, dir), name, CFS_LOOKUP_CURRENT, &attr);
	if (!rc)
		cfs_abi_export_attr(&attr, ret_attr);
	cfs_lib_end(&call);
	return rc;
}

/* The unresolved part of a path. It ends with the buffer, so that link targets can be prepended. */
struct remainder {
	char buf[2 * CLAUDEFS_PATH_MAX];
	char *next;
};

static int prepend(struct remainder *path, const char *text)
{
	const size_t len = strlen(text);

	if (len > (size_t)(path->next - path->buf))
		return -ENAMETOOLONG;
	path->next -= len;
	for (size_t i = 0; i < len; i++)
		path->next[i] = text[i];
	return 0;
}

static int follow_link(struct cfs_lib_call *call, uint64_t ino, struct remainder *path)
{
	const char *target = "";
	const int rc = cfs_lib_step(call, cfs_fs_readlink(&call->op, ino, &target));

	return rc ? rc : prepend(path, target);
}

static int walk(struct cfs_lib_call *call, uint64_t dir, struct remainder *path, unsigned flags,
		struct cfs_attr *attr)
{
	const enum cfs_lookup_attr want =
		flags & CLAUDEFS_WALK_STORED ? CFS_LOOKUP_STORED : CFS_LOOKUP_CURRENT;
	const bool follow_last = !(flags & CLAUDEFS_WALK_NOFOLLOW);
	unsigned n_links = 0;

	for (;;) {
		/* An overlong name stays overlong, and fails after the permission check. */
		char name[CFS_NAME_MAX + 2] = "";
		size_t len;
		int rc;

		if (*path->next == '/')
			dir = call->fs->root;
		path->next += strspn(path->next, "/");
		if (!*path->next)
			return cfs_lib_stat(call, dir, attr);
		len = strcspn(path->next, "/");
		memcpy(name, path->next, cfs_min(len, sizeof(name) - 1));
		path->next += len;
		rc = lookup(call, dir, name, want, attr);
		if (rc)
			return rc;
		if (S_ISLNK(cfs_perm_mode(attr)) && (*path->next || follow_last)) {
			rc = ++n_links > LINKS_MAX ? -ELOOP :
						     follow_link(call, cfs_attr_ino(attr), path);
			if (rc)
				return rc;
			continue;
		}
		if (*path->next && !S_ISDIR(cfs_perm_mode(attr)))
			return -ENOTDIR;
		path->next += strspn(path->next, "/");
		if (!*path->next)
			return 0;
		dir = cfs_attr_ino(attr);
	}
}

int claudefs_walk(struct claudefs *fs, const struct claudefs_caller *caller, uint64_t dir,
		  const char *path, unsigned flags, struct claudefs_attr *ret_attr)
{
	struct remainder remainder;
	struct cfs_lib_call call;
	struct cfs_attr attr = { .ino = 0 };
	int rc;

	if (!path || (flags & ~(unsigned)(CLAUDEFS_WALK_NOFOLLOW | CLAUDEFS_WALK_STORED)))
		return -EINVAL;
	if (!*path)
		return -ENOENT;
	if (strlen(path) >= CLAUDEFS_PATH_MAX)
		return -ENAMETOOLONG;
	remainder.next = &remainder.buf[sizeof(remainder.buf) - 1];
	*remainder.next = 0;
	rc = prepend(&remainder, path);
	if (!rc)
		rc = cfs_lib_begin(&call, fs, caller);
	if (rc)
		return rc;
	rc = walk(&call, cfs_lib_ino(fs, dir), &remainder, flags, &attr);
	if (!rc)
		cfs_abi_export_attr(&attr, ret_attr);
	cfs_lib_end(&call);
	return rc;
}

static int read_target(struct cfs_lib_call *call, uint64_t ino, char *buf, size_t size)
{
	const char *target = "";
	struct cfs_attr attr;
	size_t len;
	int rc = cfs_lib_attr(call, ino, &attr);

	if (rc)
		return rc;
	if (!S_ISLNK(cfs_perm_mode(&attr)))
		return -EINVAL;
	rc = -cfs_fs_readlink(&call->op, ino, &target);
	if (rc)
		return rc;
	len = strlen(target);
	if (len >= size)
		return -ERANGE;
	memcpy(buf, target, len + 1);
	return (int)len;
}

int claudefs_readlink(struct claudefs *fs, const struct claudefs_caller *caller, uint64_t ino,
		      char *buf, size_t size)
{
	struct cfs_lib_call call;
	int rc = cfs_lib_begin(&call, fs, caller);

	if (rc)
		return rc;
	rc = read_target(&call, cfs_lib_ino(fs, ino), buf, size);
	cfs_lib_end(&call);
	return rc;
}
