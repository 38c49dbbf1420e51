// SPDX-License-Identifier: MIT
/* job_volumes.c - an administrator's jobs: shards, snapshots, quotas, and filling the cluster. */
#include "selftests/sim/clients/cluster.h"
#include "selftests/sim/clients/programs.h"

#define SNAPSHOTS_MAX 48u /* one reply lists them all */
#define SET_UP_TRIES 60u
#define FREEING_NS (30 * SECOND) /* until deleted data is free space again */

/* NEVER while a job is at work, and for good if that job could not clean up. */
static uint64_t full_until_ns, quota_until_ns;

bool was_short_of_space(int err, uint64_t since_ns)
{
	return (err == ENOSPC && since_ns < full_until_ns) ||
	       (err == EDQUOT && since_ns < quota_until_ns);
}

bool has_lacked_room(uint64_t since_ns)
{
	return since_ns < cfs_max(full_until_ns, quota_until_ns);
}

static struct cfs_volume_req request(enum cfs_volume_action action, uint64_t dir)
{
	return (struct cfs_volume_req){ .action = cfs_cpu_to_le32(action),
					.ino = cfs_cpu_to_le64(dir) };
}

static int send_command(const char *address, struct cfs_member_req req)
{
	const struct cfs_link_opts link = { .transport = CFS_TRANSPORT_TCP };
	char text[1024] = "";
	struct cfs_rpc_reply reply = { .body = text, .body_max = sizeof(text) - 1 };
	struct cfs_hello_rep hello;
	struct cfs_rpc_conn *conn;
	struct cfs_msg_hdr hdr;

	cfs_hdr_init(&hdr, CFS_OP_MEMBER);
	CFS_ASSERT(!cfs_rpc_connect(address, &link, 0, &conn));
	CFS_ASSERT(!cfs_rpc_hello(conn, CFS_ROLE_ADMIN, 0, NULL, &hello, -1, NEVER));
	CFS_ASSERT(!cfs_rpc_call(conn, &hdr, &(struct iovec){ &req, sizeof(req) }, 1, NULL, 0,
				 &reply, -1, NEVER));
	cfs_rpc_close(conn);
	trace("command %u: %s", cfs_le32_to_cpu(req.action), text);
	return (int)cfs_le32_to_cpu(reply.hdr.status);
}

static void pause_or_fail(unsigned tries, const char *what)
{
	if (tries == SET_UP_TRIES)
		fail("cannot create %s", what);
	task_sleep(500 * MS);
}

static void repeat_command(struct cfs_member_req req)
{
	for (unsigned i = 0; send_command(server_addresses[i % n_servers], req); i++)
		pause_or_fail(i, "the cluster's layout");
}

static void run_command(uint32_t action, uint32_t id, uint32_t value)
{
	repeat_command((struct cfs_member_req){ .member = cfs_cpu_to_le64(id + 1),
						.action = cfs_cpu_to_le32(action),
						.value = cfs_cpu_to_le32(value) });
}

static void move_data_to_storage_nodes(void)
{
	task_sleep(5 * SECOND); /* they ask to join */
	for (unsigned i = 0; i < STORAGE_NODES; i++) {
		struct cfs_member_req add = { .action = cfs_cpu_to_le32(CFS_MEMBER_ADD) };

		snprintf(add.addr, sizeof(add.addr), "%s", storage_addresses[i]);
		repeat_command(add);
	}
	for (uint32_t target = 0; target < n_servers; target++)
		run_command(CFS_MEMBER_TARGET_DRAIN, target, 0);
}

uint64_t set_up_volume(struct process *p, uint64_t dir, uint32_t shard)
{
	struct cfs_volume_req volume = request(CFS_CONTROL_NEW_VOLUME, dir);
	struct iovec reply;
	uint64_t root = 0;

	volume.args.new_volume.shard = cfs_cpu_to_le64(shard);
	for (unsigned i = 0; sys_volume(p, volume, "volume", &reply); i++)
		pause_or_fail(i, "a volume");
	succeeded(p, sys_lookup(p, dir, "volume", &root), "volume");
	return root;
}

void set_up_dirs(struct process *p)
{
	succeeded(p, sys_mkdir(p, CFS_INO_ROOT, "plain", &tree.dirs[0]), "plain");
	if (uses(USE_SHARDS))
		run_command(CFS_MEMBER_SHARD_ADD, 0, CFS_SHARD_VOTERS_DEFAULT);
	for (uint32_t target = 1; uses(USE_ONE_TARGET) && target < n_servers; target++)
		run_command(CFS_MEMBER_TARGET_DRAIN, target, 0);
	if (uses(USE_STORAGE))
		move_data_to_storage_nodes();
	tree.dirs[1] = set_up_volume(p, CFS_INO_ROOT, uses(USE_SHARDS));
	if (uses(USE_CODING))
		run_command(CFS_MEMBER_ENABLE_ERASURE, 0, 0);
	for (unsigned i = 0; uses(USE_CODING) && i < DIRS; i++)
		for (unsigned tries = 0; sys_set_layout(p, tree.dirs[i], CFS_POOL_EC_2_1); tries++)
			pause_or_fail(tries, "a coded pool");
}

static bool is_marked(const struct iovec *list, const char *name)
{
	for (size_t at = sizeof(struct cfs_rows_rep); at < list->iov_len;) {
		const struct cfs_volume_row *row =
			(const void *)((const char *)list->iov_base + at);
		const size_t path_len = cfs_le16_to_cpu(row->path_len);
		const size_t name_len = cfs_le16_to_cpu(row->name_len);

		if (name_len == strlen(name) &&
		    !memcmp((const char *)(row + 1) + path_len, name, name_len))
			return cfs_le32_to_cpu(row->flags) & CFS_ROW_INCOMPLETE;
		at += cfs_align_up(sizeof(*row) + path_len + name_len, 8);
	}
	fail("%s is not listed", name);
}

bool take_snapshot(struct process *p, uint64_t dir, uint64_t *ret_snapshot,
		   struct observation *ret_seen)
{
	static unsigned n_snapshots;
	struct observation seen = { .begin_ns = now() };
	uint64_t snapdir;
	char name[NAME_BYTES];
	struct iovec list;

	if (n_snapshots == SNAPSHOTS_MAX)
		return false;
	snprintf(name, sizeof(name), "snapshot%u", n_snapshots++);
	if (!succeeded(p, sys_lookup(p, dir, CFS_SNAPDIR_NAME, &snapdir), name) ||
	    !succeeded(p, sys_mkdir(p, snapdir, name, ret_snapshot), name))
		return false;
	seen.end_ns = now();
	if (!succeeded(p, sys_volume(p, request(CFS_QUERY_SNAPSHOTS, dir), "", &list), name))
		return false;
	seen.where = is_marked(&list, name) ? SEEN_IN_MARKED_SNAPSHOT : SEEN_IN_SNAPSHOT;
	reach(seen.where == SEEN_IN_SNAPSHOT ? SAW_COMPLETE_SNAPSHOT : SAW_MARKED_SNAPSHOT);
	*ret_seen = seen;
	return true;
}

void job_snapshot(struct process *p)
{
	const uint64_t dir = tree.dirs[pick(DIRS)];
	struct observation seen;
	uint64_t snapshot;

	if (!take_snapshot(p, dir, &snapshot, &seen))
		return;
	if (uses(USE_PACKING) && !world.ending) /* Its files change and are packed meanwhile. */
		task_sleep(between(0, 6 * SECOND));
	for (unsigned i = 0; i < tree.n_files && think(p); i++)
		if (tree.files[i]->dir == dir)
			file_check_copy(p, tree.files[i], snapshot, &seen);
}

bool set_quota(struct process *p, uint64_t dir, uint64_t bytes)
{
	struct cfs_volume_req req = request(CFS_CONTROL_LIMIT_DIR, dir);
	struct iovec reply;

	note("sets the quota of inode %" PRIu64 " to %" PRIu64, dir, bytes);
	req.args.limit.bytes = cfs_cpu_to_le64(bytes);
	return succeeded(p, sys_volume(p, req, "", &reply), "a quota");
}

void job_quota(struct process *p)
{
	const uint64_t dir = uses(USE_SLICES) && one_in(2) ? CFS_INO_ROOT : tree.dirs[pick(DIRS)];

	if (quota_until_ns == NEVER)
		return;
	quota_until_ns = NEVER;
	if (!set_quota(p, dir, between(4, 400) * CFS_KIB))
		return;
	task_sleep(between(0, 20 * SECOND));
	if (set_quota(p, dir, 0))
		quota_until_ns = now();
}

/* Reserves all free space for a while. */
void job_fill(struct process *p)
{
	struct open_file file;
	uint64_t size = 0;
	bool freed;

	if (now() < full_until_ns)
		return;
	full_until_ns = NEVER;
	if (!succeeded(p, sys_create(p, CFS_INO_ROOT, "filler", &file), "filler"))
		return;
	for (uint64_t step = DISK_BYTES / 4; step >= PAGE_BYTES && !p->dying && !world.ending;) {
		if (sys_fallocate(&file, 0, size, step))
			step /= 4;
		else
			size += step;
	}
	note("has filled the cluster with %" PRIu64 " bytes", size);
	task_sleep(between(0, 30 * SECOND));
	/* A removal frees nothing before the RELEASE, which an outage can delay. */
	freed = !sys_truncate(&file, 0);
	sys_close(&file);
	if (!sys_remove(p, CFS_INO_ROOT, "filler", false) && !sys_syncfs(p) && freed)
		full_until_ns = now() + FREEING_NS;
}
