// SPDX-License-Identifier: MIT
/* backup.c - `claudefs meta backup` saves all shards at once, each on a thread of its own. */
#include "tools/claudefs/meta/meta_i.h"

#include <inttypes.h>
#include <libgen.h>
#include <string.h>
#include <sys/stat.h>

#define NAME_BYTES (PATH_MAX + 16)

struct backup {
	struct meta_shards shards;
	const char *path;
	struct meta_download downloads[CFS_SHARDS_MAX];
	bool saved[CFS_SHARDS_MAX];
};

static const char *file_name(const struct backup *b, uint32_t shard, char name[NAME_BYTES])
{
	snprintf(name, NAME_BYTES, "%s.shard%" PRIu32, b->path, shard);
	return shard ? name : b->path;
}

/* The image of shard 0 is open already. */
static void save_shard(void *arg, uint32_t shard)
{
	struct backup *b = arg;
	struct meta_download *d = &b->downloads[shard];
	char name[NAME_BYTES];

	if (shard &&
	    (!(b->shards.all >> shard & 1) || meta_download_open(d, &b->shards, shard, false)))
		return;
	b->saved[shard] =
		!cfs_backup_save(&d->source, file_name(b, shard, name)) && !meta_download_commit(d);
	meta_download_close(d);
}

static int print_result(const struct backup *b, uint32_t shard)
{
	const struct meta_download *d = &b->downloads[shard];
	char name[NAME_BYTES], when[32], size[32];

	if (!b->saved[shard])
		return shard ? meta_fail_shard(&b->shards, shard) : CMD_FAIL;
	if (shard) {
		cmd_print_text(file_name(b, shard, name));
		fputs(": ", stdout);
	}
	printf("saved %s of metadata, up to log entry %" PRIu64 " of %s%s%s\n",
	       cmd_human(cfs_le64_to_cpu(d->source.head.bytes), size, sizeof(size)),
	       cfs_le64_to_cpu(d->source.head.mark.index),
	       cfs_offline_time_text(cfs_le64_to_cpu(d->source.head.mark.time_ns), when),
	       d->key[0] ? ", encrypted with key " : "", d->key);
	fflush(stdout);
	return CMD_OK;
}

/* Only its last component, so that a wrong path or a missing mount is still reported. */
static void make_parent(const char *path)
{
	char parent[PATH_MAX];

	snprintf(parent, sizeof(parent), "%s", path);
	(void)mkdir(dirname(parent), 0755); /* creating the file reports a failure */
}

int meta_backup(const char *server, const char *path)
{
	static struct backup b = { .shards = { .verb = "meta backup", .all = 1 } };
	int rc;

	b.path = path;
	b.shards.server = server;
	b.shards.console = cmd_console(b.shards.verb);
	make_parent(path);
	if (cfs_backup_check_path(b.shards.console, path) ||
	    meta_download_open(&b.downloads[0], &b.shards, 0, false))
		return CMD_FAIL;
	memcpy(b.shards.leaders[0], b.downloads[0].addr, sizeof(b.shards.leaders[0]));
	b.shards.encrypted = b.downloads[0].key[0];
	rc = meta_find_shards(&b.shards);
	meta_parallel(CFS_SHARDS_MAX, (unsigned)__builtin_popcountll(b.shards.all), save_shard, &b);
	for (uint32_t shard = 0; shard < CFS_SHARDS_MAX; shard++)
		if (b.shards.all >> shard & 1 && print_result(&b, shard))
			rc = CMD_FAIL;
	return rc;
}
