// SPDX-License-Identifier: MIT
/*
 * trash_list.c - lists a trash with whole paths. The server truncates long ones, but names each entry's
 * directory. That was removed later, so the entries with long paths are completed last to first.
 */
#include "tools/claudefs/volume/trash.h"

#include <search.h>
#include <stdlib.h>
#include <string.h>

struct long_dir {
	uint64_t ino;
	char *path;
};

struct cut_row {
	struct cut_row *earlier;
	struct volume_row row;
	char name[];
};

struct listing {
	volume_row_fn *fn;
	void *arg;
	void *dirs; /* a tsearch(3) tree of struct long_dir */
	struct cut_row *last;
};

static int by_inode(const void *a, const void *b)
{
	const struct long_dir *x = a, *y = b;

	return (x->ino > y->ino) - (x->ino < y->ino);
}

static void free_dir(void *arg)
{
	struct long_dir *dir = arg;

	free(dir->path);
	free(dir);
}

static int deliver(struct listing *l, const struct volume_row *row)
{
	if (S_ISDIR(row->mode) && strlen(row->path) + CFS_NAME_MAX + 1 >= CFS_ROW_PATH_MAX) {
		struct long_dir *dir = report_need(malloc(sizeof(*dir)));

		*dir = (struct long_dir){ row->info.trash_entry.ino,
					  report_row_path("", row, true) };
		if (*(struct long_dir **)report_need(tsearch(dir, &l->dirs, by_inode)) != dir)
			free_dir(dir);
	}
	return l->fn(l->arg, row);
}

static int take_row(void *arg, const struct volume_row *row)
{
	struct listing *l = arg;
	const size_t size = strlen(row->name) + 1;
	struct cut_row *cut;

	if (!(row->flags & CFS_ROW_TRUNCATED))
		return deliver(l, row);
	cut = report_need(malloc(sizeof(*cut) + size));
	*cut = (struct cut_row){ .earlier = l->last, .row = *row };
	cut->row.name = memcpy(cut->name, row->name, size);
	cut->row.flags &= ~CFS_ROW_TRUNCATED;
	l->last = cut;
	return 0;
}

static int list(const struct trash_scope *scope, const struct volume_request *request,
		volume_row_fn *fn, void *arg)
{
	struct listing l = { .fn = fn, .arg = arg };
	int err = (request->args.trash_list.removed_root ? removed_list : volume_list)(
		scope->top, request, take_row, &l);
	uint64_t unplaced = 0;

	while (l.last) {
		struct cut_row *cut = l.last;
		const struct long_dir key = { .ino = cut->row.info.trash_entry.dir };
		struct long_dir *const *dir = tfind(&key, &l.dirs, by_inode);

		unplaced += !dir;
		if (dir && !err) {
			cut->row.path = (*dir)->path;
			err = deliver(&l, &cut->row);
		}
		l.last = cut->earlier;
		free(cut);
	}
	tdestroy(l.dirs, free_dir);
	if (unplaced && !err)
		(void)args_fail(scope->real,
				"%" PRIu64 " entries of this volume are left out: move their "
				"directories to a path shorter than %u bytes",
				unplaced, CFS_ROW_PATH_MAX);
	return err;
}

int trash_scope_list(const struct trash_scope *scope, enum cfs_volume_action action,
		     volume_row_fn *fn, void *arg)
{
	const struct volume_request request = { .action = action,
						.args.trash_list.follows_volumes = true };

	return list(scope, &request, fn, arg);
}

struct removed_volume {
	const char *path;
	volume_row_fn *fn;
	void *arg;
};

static int rebase(void *arg, const struct volume_row *row)
{
	const struct removed_volume *volume = arg;
	REPORT_TEXT *path = report_row_path(volume->path, row, false);
	struct volume_row rebased = *row;

	rebased.path = path;
	return volume->fn(volume->arg, &rebased);
}

int trash_list_removed(const struct trash_scope *scope, enum cfs_volume_action action,
		       const struct volume_row *junction, volume_row_fn *fn, void *arg)
{
	const struct volume_request request = {
		.action = CFS_QUERY_REMOVED_TRASH,
		.args.trash_list = { .removed_root = junction->info.trash_entry.junction_root,
				     .follows_volumes = true,
				     .as_tree = action == CFS_QUERY_TRASH_TREE },
	};
	REPORT_TEXT *path = report_row_path("", junction, true);

	return list(scope, &request, rebase, &(struct removed_volume){ path, fn, arg });
}
