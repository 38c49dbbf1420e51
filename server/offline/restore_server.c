// SPDX-License-Identifier: MIT
/*
 * restore_server.c - see restore_i.h. The work directory records the new cluster's UUID, so that a
 * repeated restore recognizes the targets that an interrupted one has formatted.
 */
#include "server/offline/restore_i.h"

#include "server/offline/fsck_node.h"
#include "server/offline/journal_io.h"
#include "server/meta/file.h"

#include <dirent.h>
#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define WORK_DIR "restore"
#define UUID_FILE "restore.uuid"
#define SHARD_DIR "shard0"
#define SEED_BYTES 8u /* of the UUID: they seed the hash of names */

static int fail_directory(const struct cfs_restore *r, int error)
{
	return restore_fail(r, "state directory %s: %s", r->params->config->state_dir,
			    strerror(error));
}

static int check_empty(const struct cfs_restore *r)
{
	static const char *const harmless[] = { ".", "..", "lost+found", WORK_DIR, UUID_FILE };
	DIR *dir = opendir(r->params->config->state_dir);
	const struct dirent *entry;
	bool empty = true;

	if (!dir)
		return fail_directory(r, errno);
	while (empty && (entry = readdir(dir))) {
		empty = false;
		for (size_t i = 0; i < CFS_ARRAY_SIZE(harmless); i++)
			empty |= strcmp(entry->d_name, harmless[i]) == 0;
	}
	closedir(dir);
	return empty ? 0 :
		       restore_fail(r,
				    "state directory %s is not empty: --force replaces its state",
				    r->params->config->state_dir);
}

static int lock_directory(struct cfs_restore *r)
{
	const char *path = r->params->config->state_dir;

	if (strlen(path) + sizeof("/" WORK_DIR "/") + sizeof(r->label) > sizeof(r->work_dir))
		return fail_directory(r, ENAMETOOLONG);
	if (mkdir(path, 0700) && errno != EEXIST)
		return fail_directory(r, errno);
	r->state_fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (r->state_fd < 0)
		return fail_directory(r, errno);
	if (flock(r->state_fd, LOCK_EX | LOCK_NB))
		return restore_fail(r, "state directory %s is in use: stop the server first", path);
	return r->params->force ? 0 : check_empty(r);
}

static bool is_left_by_restore(const struct cfs_restore *r, const char *target)
{
	const int fd = openat(r->state_fd, UUID_FILE, O_RDONLY | O_CLOEXEC);
	uint8_t recorded[16], found[16];
	const bool left = fd >= 0 && read(fd, recorded, sizeof(recorded)) == sizeof(recorded) &&
			  !cfs_store_cluster_at(target, found) &&
			  memcmp(recorded, found, sizeof(found)) == 0;

	if (fd >= 0)
		close(fd);
	return left;
}

static int open_targets(struct cfs_restore *r)
{
	int rc = 0;

	for (unsigned i = 0; !rc && i < CFS_NODE_TARGETS_MAX; i++) {
		const char *path = r->params->config->targets[i];
		struct cfs_new_target *t = &r->targets[r->n_targets];

		if (!path)
			continue;
		*t = (struct cfs_new_target){ .console = r->params->console, .path = path };
		r->n_targets++;
		rc = cfs_new_target_open(
			t, cfs_dev_is_nvme(path) || !access(path, F_OK) ? 0 : r->params->size_bytes,
			r->params->force || is_left_by_restore(r, path));
	}
	return rc;
}

int cfs_restore_prepare_server(struct cfs_restore *r)
{
	int rc = lock_directory(r);

	if (!rc)
		rc = open_targets(r);
	if (!rc)
		rc = cfs_offline_new_uuid(r->params->console, r->cluster);
	if (rc)
		return rc;
	memcpy(r->cluster, r->manifest->cluster, SEED_BYTES);
	return cfs_restore_make_work_dir(r);
}

int cfs_restore_make_work_dir(struct cfs_restore *r)
{
	int rc;

	snprintf(r->work_dir, sizeof(r->work_dir), "%s/" WORK_DIR "%s%s",
		 r->params->config->state_dir, r->shard ? "/" : "", r->label);
	if (mkdir(r->work_dir, 0700) && errno != EEXIST)
		return fail_directory(r, errno);
	rc = cfs_meta_discard(r->work_dir);
	return rc ? fail_directory(r, -rc) : 0;
}

void cfs_restore_drop_work(struct cfs_restore *r)
{
	cfs_meta_close_unsealed(r->meta);
	if (r->work_dir[0] && !cfs_meta_discard(r->work_dir))
		rmdir(r->work_dir);
	r->meta = NULL;
	r->work_dir[0] = 0;
}

/* ---- the checkpoint and the journal ---- */

static int seed_target(const struct cfs_restore *r, const struct cfs_new_target *t,
		       struct cfs_shard_member *member)
{
	const struct cfs_store_params params = { .dev = t->dev, .clock = cfs_loop_clock(t->loop) };
	struct cfs_journal_io io = { .loop = t->loop,
				     .address = r->params->config->advertise,
				     .member = (uint32_t)member->id };
	int rc = cfs_store_open(&params, &io.store, io.why, sizeof(io.why));

	if (!rc) {
		struct cfs_store_stat stat;

		cfs_store_stat(io.store, &stat);
		member->target = stat.target_id;
		member->incarnation = stat.incarnation;
		rc = cfs_journal_io_open(&io);
		if (!rc)
			rc = cfs_journal_io_seed(&io, r->work_dir, r->meta,
						 (struct cfs_raft_seed){ .term = 1 });
		cfs_journal_io_close(&io);
		cfs_fsck_close_store(io.loop, io.store);
	}
	return rc ? restore_fail(r, "%s: %s", t->path, io.why[0] ? io.why : strerror(-rc)) : 0;
}

int cfs_restore_seed(const struct cfs_restore *r, struct cfs_shard_member *member)
{
	for (unsigned i = 0; i < r->root->n_targets; i++) {
		const struct cfs_new_target *t =
			&r->root->targets[(r->shard + i) % r->root->n_targets];

		if (!r->shard || !t->dev->info.n_zones)
			return seed_target(r, t, member);
	}
	return restore_fail(r, "added shards need a target that is not zoned");
}

static int record_cluster(const struct cfs_restore *r)
{
	const int fd = openat(r->state_fd, UUID_FILE, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	const bool written = fd >= 0 &&
			     write(fd, r->cluster, sizeof(r->cluster)) == sizeof(r->cluster) &&
			     !fsync(fd) && !fsync(r->state_fd);
	const int rc = written ? 0 : fail_directory(r, errno);

	if (fd >= 0)
		close(fd);
	return rc;
}

int cfs_restore_write_targets(struct cfs_restore *r)
{
	int rc = record_cluster(r);

	for (unsigned i = 0; !rc && i < r->n_targets; i++)
		rc = cfs_new_target_format(&r->targets[i], r->cluster, i);
	if (!rc)
		rc = cfs_restore_write_shards(r);
	return rc ? rc : cfs_restore_seed(r, &(struct cfs_shard_member){ 0 });
}

/* If the state is not installed, the server makes it from the checkpoint. */
static int install_state(struct cfs_restore *r)
{
	char shard_dir[PATH_MAX];

	cfs_meta_close(r->meta);
	r->meta = NULL;
	if (unlinkat(r->state_fd, UUID_FILE, 0) || fsync(r->state_fd))
		return fail_directory(r, errno);
	snprintf(shard_dir, sizeof(shard_dir), "%s/" SHARD_DIR, r->params->config->state_dir);
	if (!cfs_meta_discard(shard_dir))
		renameat(r->state_fd, WORK_DIR, r->state_fd, SHARD_DIR);
	return 0;
}

int cfs_restore_finish_server(struct cfs_restore *r, int rc)
{
	for (struct cfs_restore *s = r->next; s; s = s->next)
		cfs_restore_drop_work(s);
	if (!rc)
		rc = install_state(r);
	cfs_restore_drop_work(r);
	for (unsigned i = 0; i < r->n_targets; i++)
		cfs_new_target_close(&r->targets[i], rc);
	if (r->state_fd >= 0)
		close(r->state_fd);
	return rc;
}
