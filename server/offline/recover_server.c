// SPDX-License-Identifier: MIT
/* recover_server.c - see recover_i.h. */
#include "server/offline/recover_i.h"

#include "base/obstacle.h"
#include "server/offline/fsck_node.h"
#include "server/cluster/nodes/fence.h"
#include "server/cluster/nodes/mark_file.h"
#include "server/node/twins.h"
#include "server/meta/file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define LIST_BATCH 1024u
#define RING_ENTRIES 256u

static int fail_directory(const struct cfs_recover *r, int error)
{
	return recover_fail(r, "state directory %s: %s", r->config->state_dir, strerror(error));
}

static int lock_directory(struct cfs_recover *r)
{
	r->made_state_dir = !mkdir(r->config->state_dir, 0700);
	if (!r->made_state_dir && errno != EEXIST)
		return fail_directory(r, errno);
	r->state_fd = open(r->config->state_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (r->state_fd < 0)
		return fail_directory(r, errno);
	if (flock(r->state_fd, LOCK_EX | LOCK_NB))
		return recover_fail(r, "state directory %s is in use: stop the server first",
				    r->config->state_dir);
	return 0;
}

void cfs_recover_note_mark(struct cfs_recover *r, uint64_t index, uint64_t time_ns,
			   uint32_t generation)
{
	r->mark.index = cfs_max(r->mark.index, index);
	r->mark.time_ns = cfs_max(r->mark.time_ns, time_ns);
	if (generation != r->generation)
		r->generation_before =
			cfs_max(r->generation_before, cfs_min(r->generation, generation));
	r->generation = cfs_max(r->generation, generation);
}

static void note_own_marks(struct cfs_recover *r)
{
	const uint8_t *cluster = r->journal_disk->peek.cluster;
	const struct cfs_mark stored = cfs_mark_file_read(r->state_fd, cluster);

	for (const struct cfs_disk *d = r->disks.items; d < r->disks.items + r->disks.count; d++) {
		const struct cfs_label *label = &d->peek.label;

		if (d->error || !label->mark.founded_ns)
			continue;
		r->mark.founded_ns = label->mark.founded_ns;
		cfs_recover_note_mark(r, label->mark.index, label->mark.time_ns, label->generation);
	}
	if (stored.founded_ns == r->mark.founded_ns)
		cfs_recover_note_mark(r, stored.index, stored.time_ns, 0);
	cfs_recover_note_mark(r, 0, 0, cfs_fence_read(r->state_fd, cluster));
}

static int read_labels(struct cfs_recover *r)
{
	const struct cfs_config *c = r->config;
	struct cfs_raft_member members[CFS_NODE_MEMBERS_MAX];
	const struct cfs_node_params params = { .advertise = c->advertise,
						.members = members,
						.n_members = c->n_members };
	char why[1024];
	int rc;

	for (unsigned i = 0; i < c->n_members; i++)
		members[i] = (struct cfs_raft_member){ c->members[i].id, c->members[i].addr };
	cfs_twins_configure((const char *const *)c->targets, CFS_NODE_TARGETS_MAX);
	for (unsigned i = 0; i < CFS_NODE_TARGETS_MAX; i++) {
		struct cfs_dev **dev = &r->devs[r->disks.count];

		if (!c->targets[i])
			continue;
		rc = cfs_dev_open(r->loop, c->targets[i], 0, dev);
		if (rc && !cfs_target_is_broken(rc))
			return recover_fail(r, "%s: %s", c->targets[i],
					    rc == -EBUSY ? "is in use: stop the server first" :
							   strerror(-rc));
		cfs_disks_add(&r->disks,
			      &(struct cfs_node_target){ .path = c->targets[i], .dev = *dev });
	}
	rc = cfs_disks_check(&r->disks, why, sizeof(why));
	if (!rc && r->shard)
		while ((unsigned)rc + 1 < r->disks.count && r->disks.items[rc].error)
			rc++;
	else if (!rc)
		rc = cfs_disks_find_journal(&r->disks, &params, why, sizeof(why));
	if (rc < 0)
		return recover_fail(r, "%s", why);
	r->journal_disk = &r->disks.items[rc];
	note_own_marks(r);
	return 0;
}

int cfs_recover_open(struct cfs_recover *r)
{
	int rc;

	if (lock_directory(r))
		return CFS_OFFLINE_FAILED;
	rc = cfs_dev_loop_create(RING_ENTRIES, (const char *const *)r->config->targets,
				 CFS_NODE_TARGETS_MAX, &r->loop);
	return rc ? recover_fail(r, "io_uring: %s", cfs_io_uring_strerror(rc)) : read_labels(r);
}

int cfs_recover_open_store(struct cfs_recover *r, size_t index, char *why, size_t len)
{
	const struct cfs_store_params params = { .dev = r->devs[index],
						 .clock = cfs_loop_clock(r->loop) };

	return r->stores[index] ? 0 : cfs_store_open(&params, &r->stores[index], why, len);
}

int cfs_recover_open_journal(struct cfs_recover *r)
{
	const size_t index = (size_t)(r->journal_disk - r->disks.items);
	struct cfs_journal_io *io = &r->journal;
	struct cfs_raft_stat log;
	int rc;

	*io = (struct cfs_journal_io){ .loop = r->loop, .address = r->config->advertise };
	rc = cfs_recover_open_store(r, index, io->why, sizeof(io->why));
	io->store = r->stores[index];
	if (!rc)
		rc = cfs_journal_io_open(io);
	if (io->store && cfs_journal_io_means_damage(rc)) {
		cfs_recover_note_damage(r);
		return 0;
	}
	if (rc)
		return recover_fail(r, "%s: %s", r->journal_disk->path,
				    io->why[0] ? io->why : strerror(-rc));
	cfs_raft_log_stat(io->log, &log);
	cfs_recover_note_mark(r, 0, 0, cfs_generation_of(log.term));
	return 0;
}

int cfs_recover_make_dir(struct cfs_recover *r, struct cfs_recover_state *state, const char *name)
{
	char dir[sizeof(state->dir)];
	int rc;

	if ((size_t)snprintf(dir, sizeof(dir), "%s/%s", r->config->state_dir, name) >= sizeof(dir))
		return fail_directory(r, ENAMETOOLONG);
	if (mkdir(dir, 0700) && errno != EEXIST)
		return fail_directory(r, errno);
	memcpy(state->dir, dir, sizeof(dir));
	rc = cfs_meta_discard(dir);
	return rc ? fail_directory(r, -rc) : 0;
}

static int list_store(struct cfs_store *store, struct cfs_lost_files *files)
{
	struct cfs_oid oids[LIST_BATCH];
	uint32_t lens[LIST_BATCH];
	uint64_t cursor = 0;
	int got = 0, rc = 0;

	while (!rc && (got = cfs_store_list(store, &cursor, oids, lens, LIST_BATCH)) > 0)
		for (int i = 0; i < got && !rc; i++)
			rc = cfs_lost_files_add(files, &oids[i]);
	return rc ? rc : got;
}

int cfs_recover_report_losses(struct cfs_recover *r, struct cfs_meta *meta)
{
	struct cfs_lost_files files = { .console = r->params->console,
					.meta = meta,
					.map = r->map };
	int rc = 0;

	if (r->shard || r->map->n_nodes > 1) {
		recover_say(
			r,
			"Once the nodes run, 'claudefs meta lost' names the files that have lost data.");
		return 0;
	}
	for (unsigned i = 0; i < r->disks.count && !rc; i++) {
		const struct cfs_disk *d = &r->disks.items[i];
		const struct cfs_target *t = cfs_map_target(r->map, d->peek.target_id);
		char why[256];

		if (d->error || cfs_recover_open_store(r, i, why, sizeof(why)))
			continue;
		rc = list_store(r->stores[i], &files);
		if (t)
			files.listed[t - r->map->targets] = true;
	}
	if (!rc)
		rc = cfs_lost_files_report(&files);
	cfs_lost_files_free(&files);
	if (rc)
		return recover_fail(r, "cannot look for lost data: %s", strerror(-rc));
	recover_say(r,
		    "Files with lost data: %" PRIu64 "; with data on missing targets: %" PRIu64
		    ". Reading that data fails.",
		    files.lost, files.unreachable);
	return 0;
}

static void remove_state(struct cfs_recover_state *state)
{
	cfs_meta_close_unsealed(state->meta);
	if (state->dir[0] && !cfs_meta_discard(state->dir))
		rmdir(state->dir);
}

void cfs_recover_close(struct cfs_recover *r)
{
	remove_state(&r->stored);
	remove_state(&r->image);
	cfs_journal_io_close(&r->journal);
	for (unsigned i = 0; i < CFS_NODE_TARGETS_MAX; i++) {
		if (r->stores[i])
			cfs_fsck_close_store(r->loop, r->stores[i]);
		cfs_dev_close(r->devs[i]);
	}
	cfs_loop_destroy(r->loop);
	if (r->state_fd >= 0)
		close(r->state_fd);
	if (r->made_state_dir)
		rmdir(r->config->state_dir);
	cfs_map_put(r->map);
}
