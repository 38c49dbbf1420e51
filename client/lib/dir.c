// SPDX-License-Identifier: MIT
/* dir.c - open directories and their listings. */
#include "client/lib/abi.h"
#include "client/lib/lookup.h"
#include "client/lib/permission.h"
#include "client/lib/upcall.h"

struct listing {
	struct cfs_listing base;
	const struct cfs_lib_call *call;
	uint64_t dir;
	struct claudefs_dirent *entries;
	unsigned max;
};

int claudefs_opendir(struct claudefs *fs, const struct claudefs_caller *caller, uint64_t ino,
		     struct claudefs_dir **ret_dir)
{
	struct cfs_lib_call call;
	struct cfs_attr attr;
	struct cfs_fh *fh = NULL;
	int rc = cfs_lib_begin(&call, fs, caller);

	if (rc)
		return rc;
	rc = cfs_lib_attr(&call, cfs_lib_ino(fs, ino), &attr);
	if (!rc)
		rc = S_ISDIR(cfs_perm_mode(&attr)) ? cfs_perm_check(&call, &attr, R_OK) : -ENOTDIR;
	if (!rc)
		rc = -cfs_fs_opendir(&call.op, cfs_lib_ino(fs, ino), O_RDONLY | O_DIRECTORY, &fh);
	if (fh) {
		cfs_lib_adopt(fs, fh);
		*ret_dir = cfs_container_of(fh, struct claudefs_dir, fh);
	}
	cfs_lib_end(&call);
	return rc;
}

int claudefs_closedir(struct claudefs_dir *dir)
{
	struct cfs_lib_call call;
	int rc;

	if (!dir)
		return 0;
	rc = cfs_lib_begin_anonymous(&call, cfs_lib_of_fh(&dir->fh));
	if (rc)
		return rc;
	cfs_fh_put(call.fs->c, &dir->fh);
	cfs_lib_end(&call);
	return 0;
}

static bool fits(const struct cfs_listing *base, const char *name)
{
	(void)name;
	return base->n_added < ((const struct listing *)base)->max;
}

static void add(struct cfs_listing *base, const struct cfs_listed *item)
{
	const struct listing *listing = cfs_container_of(base, struct listing, base);
	struct claudefs_dirent *entry = &listing->entries[base->n_added];

	*entry = (struct claudefs_dirent){ .ino = item->ino,
					   .cookie = item->cookie,
					   .type = item->mode & S_IFMT };
	memcpy(entry->name, item->name, strlen(item->name) + 1);
	if (listing->dir == listing->call->fs->root && !strcmp(item->name, "..")) {
		entry->ino = listing->dir;
		return;
	}
	if (!item->entry)
		return;
	cfs_upcall_store(listing->call, listing->dir, item->name, item->entry);
	if (item->entry->attr_timeout > 0)
		cfs_abi_export_attr(&item->entry->attr, &entry->attr);
}

/* Attributes that no lease covers may be out of date in a listing, so they are fetched singly. */
static int complete_attrs(struct cfs_lib_call *call, struct claudefs_dirent *entries, unsigned n)
{
	for (struct claudefs_dirent *entry = entries; entry < entries + n; entry++) {
		struct cfs_attr attr;
		int rc;

		if (entry->attr.ino)
			continue;
		rc = cfs_lib_stat(call, entry->ino, &attr);
		if (!rc)
			cfs_abi_export_attr(&attr, &entry->attr);
		else if (rc != -ESTALE)
			return rc;
	}
	return 0;
}

static int list(struct cfs_lib_call *call, struct claudefs_dir *dir, uint64_t cookie,
		struct listing *listing)
{
	struct cfs_attr attr;
	int rc = listing->base.plus ? cfs_perm_search(call, listing->dir, &attr) : 0;

	if (rc == -EACCES || rc == -ESTALE)
		listing->base.plus = false;
	else if (rc)
		return rc;
	rc = cfs_lib_step(call, cfs_fs_readdir(&call->op, &dir->fh, cookie, &listing->base));
	if (!rc && listing->base.plus)
		rc = complete_attrs(call, listing->entries, listing->base.n_added);
	return rc ? rc : (int)listing->base.n_added;
}

int claudefs_readdir(struct claudefs_dir *dir, const struct claudefs_caller *caller,
		     uint64_t cookie, unsigned flags, struct claudefs_dirent *entries, unsigned max)
{
	struct cfs_lib_call call;
	struct listing listing = {
		.base = { .plus = flags & CLAUDEFS_READDIR_ATTRS, .fits = fits, .add = add },
		.call = &call,
		.dir = dir->fh.i->ino,
		.entries = entries,
		.max = max,
	};
	int rc;

	if (!max || (flags & ~(unsigned)CLAUDEFS_READDIR_ATTRS))
		return -EINVAL;
	rc = cfs_lib_begin(&call, cfs_lib_of_fh(&dir->fh), caller);
	if (rc)
		return rc;
	rc = list(&call, dir, cookie, &listing);
	cfs_lib_end(&call);
	return rc;
}
