// SPDX-License-Identifier: MIT
/* files.c - the users' volumes and files. A file is written once, and its index is its name. */
#include "search.h"

#include <sys/stat.h>

#define RETRY_NS (10 * SECOND) /* for data that a grant covers */

uint32_t files_ask(struct client *c, enum cfs_opcode opcode, const void *head, size_t len,
		   uint32_t number)
{
	char body[256];

	memcpy(body, head, len);
	snprintf(body + len, sizeof(body) - len, "%08x", number);
	return script_ask(c, opcode, body, len + NAME_BYTES);
}

uint32_t files_control(const struct volume *v, enum cfs_volume_action action,
		       struct cfs_volume_req req, uint32_t name)
{
	const enum cfs_opcode opcode = action < CFS_CONTROL_VOLUME ? CFS_OP_QUERY : CFS_OP_CONTROL;

	req.ino = cfs_cpu_to_le64(v->ino);
	req.action = cfs_cpu_to_le32(action);
	req.flags = cfs_cpu_to_le32(CFS_VOLUME_PRIVILEGED | CFS_VOLUME_ADMIN);
	if (req.name_len)
		return files_ask(client_of(v), opcode, &req, sizeof(req), name);
	return script_ask(client_of(v), opcode, &req, sizeof(req));
}

void event_new_volume(void)
{
	const uint32_t wanted = pick(SHARDS), shard = leader_of(wanted) ? wanted : 0;
	const uint32_t name = pick(UINT32_MAX);
	const struct volume root = { .ino = CFS_INO_ROOT };
	const struct cfs_volume_req req = { .args.new_volume.shard = cfs_cpu_to_le64(shard),
					    .name_len = cfs_cpu_to_le32(NAME_BYTES) };
	const struct cfs_lookup_req lookup = { .dir = cfs_cpu_to_le64(CFS_INO_ROOT),
					       .name_len = cfs_cpu_to_le32(NAME_BYTES) };
	const struct cfs_attr *attr = script_reply();
	struct volume *v;

	if (search.n_volumes == VOLUMES_MAX ||
	    files_control(&root, CFS_CONTROL_NEW_VOLUME, req, name) ||
	    files_ask(client_of(&root), CFS_OP_LOOKUP, &lookup, sizeof(lookup), name))
		return;
	note("volume %u is created on shard %u", search.n_volumes, shard);
	v = &search.volumes[search.n_volumes++];
	*v = (struct volume){ .ino = cfs_le64_to_cpu(shard ? attr->size : attr->ino),
			      .shard = shard };
	client_of(v)->dormant = false;
	if (search.with[WITH_TRASH])
		retention_set_trash(v, 86400);
}

struct volume *files_any_volume(void)
{
	struct volume *v = &search.volumes[pick(search.n_volumes)];

	return leader_of(v->shard) ? v : NULL;
}

struct user_file *files_any(enum file_state state)
{
	const unsigned first = pick(search.n_files + 1);

	for (unsigned i = 0; i < search.n_files; i++) {
		struct user_file *f = &search.files[(first + i) % search.n_files];

		if (f->state == state && leader_of(f->volume->shard))
			return f;
	}
	return NULL;
}

/* Each seed uses only some of the codes. */
enum cfs_pool_id files_any_pool(void)
{
	const enum cfs_pool_id pool = pick(CFS_POOLS);
	const bool wanted =
		search.with[WITH_CODES] && cfs_hash_u64(world->seed * CFS_POOLS + pool) % 3;

	return wanted && cfs_map_pool_possible(world->map, pool) ? pool : CFS_POOL_REPLICATED;
}

void files_set_state(struct user_file *f, enum file_state state)
{
	const bool kept = state != FILE_GONE || f->snapshots;

	f->state = state;
	reach_if(state == FILE_GONE && f->snapshots, RARE_ONLY_IN_SNAPSHOT);
	for (uint32_t i = 0; i < f->n_objects; i++) {
		f->objects[i]->state =
			kept && !f->objects[i]->relocated ? OBJECT_LIVE : OBJECT_DEAD;
		f->objects[i]->live_ns = now();
	}
}

static uint32_t create(struct volume *v, struct user_file **ret)
{
	const struct cfs_mknode_req req = { .dir = cfs_cpu_to_le64(v->ino),
					    .mode = cfs_cpu_to_le32(S_IFREG | 0644),
					    .name_len = cfs_cpu_to_le32(NAME_BYTES) };
	const struct cfs_make_rep *rep = script_reply();
	const uint32_t name = search.n_files;
	uint32_t status;

	if (name == USER_FILES_MAX || world->n_objects + FILE_OBJECTS_MAX > OBJECTS_MAX)
		return EMFILE;
	search.files[search.n_files++] = (struct user_file){ .volume = v };
	status = files_ask(client_of(v), CFS_OP_MKNODE, &req, sizeof(req), name);
	if (status)
		return status;
	*ret = &search.files[name];
	(*ret)->ino = cfs_le64_to_cpu(rep->entry.attr.ino);
	(*ret)->named = true;
	return 0;
}

static void set_layout(struct user_file *f, enum cfs_pool_id pool)
{
	const struct cfs_setattr_req req = { .ino = cfs_cpu_to_le64(f->ino),
					     .mode = cfs_cpu_to_le32(pool),
					     .valid = cfs_cpu_to_le32(CFS_SA_LAYOUT) };
	struct client *c = client_of(f->volume);

	if (script_ask(c, CFS_OP_SETATTR, &req, sizeof(req)))
		return;
	f->pool = pool;
	if (!c->map->pools[pool].n_pgs) {
		note("layout %s is used", cfs_pool_name(pool));
		script_fetch_map(c);
	}
}

static void return_grant(struct user_file *f)
{
	struct grant *grant = &client_of(f->volume)->grant;

	grant->used -= cfs_min(grant->used, f->granted_bytes);
	f->granted_bytes = 0;
}

static void give_up(struct user_file *f)
{
	for (uint32_t i = 0; i < f->n_objects; i++)
		io_delete(client_of(f->volume), f->objects[i]);
	return_grant(f);
	files_set_state(f, FILE_GONE);
}

static struct cfs_extent extent_of(const struct user_file *f, uint64_t index)
{
	return (struct cfs_extent){ .file_off = cfs_cpu_to_le64(index * OBJECT_BYTES_MAX),
				    .oid = f->objects[index]->oid,
				    .len = cfs_cpu_to_le32(f->objects[index]->len),
				    .obj_len = cfs_cpu_to_le32(f->objects[index]->len) };
}

/* The others are written as by a client of 0.5, whose late commits are never refused. */
static bool states_epoch(const struct user_file *f)
{
	return search.with[WITH_LOST_DRIVES] && (f - search.files) % 4;
}

/* @req: a COMMIT with one item. */
static uint32_t send_commit(struct user_file *f, const void *req, size_t len)
{
	struct client *c = client_of(f->volume);
	uint32_t status = ESTALE;

	if (script_take_over(c) && c->session == cfs_le64_to_cpu(f->objects[0]->oid.owner)) {
		c->commit_epoch = states_epoch(f) ? f->objects[0]->map_epoch : 0;
		status = script_ask(c, CFS_OP_COMMIT, req, len);
	}
	if (!status)
		status = cfs_get_le32((const uint8_t *)script_reply() +
				      sizeof(struct cfs_commit_rep));
	if (status) {
		give_up(f);
		return status == ENOMEDIUM ? ENODEV :
					     status; /* as the real client, which retries */
	}
	return_grant(f);
	files_set_state(f, FILE_COMMITTED);
	world->counts.commits++;
	reach_if(f->volume->shard, RARE_FILE_ON_ADDED_SHARD);
	return 0;
}

static uint32_t commit(struct user_file *f)
{
	struct {
		struct cfs_commit_req head;
		struct cfs_commit_item item;
		struct cfs_extent extents[FILE_OBJECTS_MAX];
	} req = { .head.n = cfs_cpu_to_le32(1),
		  .item = { .ino = cfs_cpu_to_le64(f->ino),
			    .flags = cfs_cpu_to_le32(f->granted_bytes ? CFS_CI_COVERED : 0),
			    .n_extents = cfs_cpu_to_le32(f->n_objects) } };
	const size_t len = sizeof(req) - (FILE_OBJECTS_MAX - f->n_objects) * sizeof(req.extents[0]);

	for (uint64_t i = 0; i < f->n_objects; i++)
		req.extents[i] = extent_of(f, i);
	return send_commit(f, &req, len);
}

uint32_t files_stage(struct volume *v)
{
	static struct {
		struct cfs_commit_req head;
		struct cfs_commit_item item;
		uint8_t bytes[OBJECT_BYTES_MAX];
		struct cfs_extent extent;
	} req;
	struct user_file *f = NULL;
	uint32_t status = create(v, &f);

	if (status)
		return status;
	f->objects[0] = io_new_object(client_of(v), OBJECT_BYTES_MAX);
	if (!f->objects[0])
		return ENODEV;
	f->n_objects = 1;
	search.written_bytes += OBJECT_BYTES_MAX;
	req.head = (struct cfs_commit_req){ .n = cfs_cpu_to_le32(1) };
	req.item = (struct cfs_commit_item){ .ino = cfs_cpu_to_le64(f->ino),
					     .flags = cfs_cpu_to_le32(CFS_CI_STAGE),
					     .inline_len = cfs_cpu_to_le32(OBJECT_BYTES_MAX),
					     .n_extents = cfs_cpu_to_le32(1) };
	truth_bytes(f->objects[0], 0, req.bytes);
	req.extent = extent_of(f, 0);
	status = send_commit(f, &req, sizeof(req));
	if (!status)
		staging_follow(f->objects[0]);
	return status;
}

static uint32_t first_target(const struct user_file *f)
{
	struct cfs_placement group;

	follow_map();
	CFS_ASSERT(cfs_map_locate(world->map, cfs_oid_pg(&f->objects[0]->oid), &group));
	return group.holders[0].target;
}

static bool lacks_replicas(const struct user_file *f)
{
	for (uint32_t i = 0; i < f->n_objects; i++)
		if (damage_count_good(f->objects[i], NO_DRIVES) <
		    world->map->pools[pool_of(f->objects[i])].width)
			return true;
	return false;
}

void files_note_degraded(void)
{
	for_each_file(f) f->degraded |= f->state == FILE_WRITTEN && lacks_replicas(f);
}

static bool is_destroyed(const struct user_file *f)
{
	for (uint32_t i = 0; i < f->n_objects; i++)
		if (f->objects[i]->destroyed)
			return true;
	return false;
}

void files_commit(struct user_file *f)
{
	const uint32_t status = commit(f);

	reach_if(is_destroyed(f) && status == ENODEV, RARE_COMMIT_AFTER_LOSS);
	if (status)
		return;
	if (is_destroyed(f) && states_epoch(f))
		fail("a file is committed although the drive with its data has been replaced");
	reach_if(is_destroyed(f), RARE_UNCHECKED_COMMIT_AFTER_LOSS);
	reach_if(first_target(f) != f->first_target, RARE_COMMIT_AFTER_MOVE);
	reach_if(f->degraded,
		 lacks_replicas(f) ? RARE_COMMIT_BEFORE_REPAIR : RARE_COMMIT_AFTER_REPAIR);
}

/* A fault may take away the space that a grant has counted on, unless it came before the grant. */
static bool is_stable(void)
{
	return is_calm() || search.resting;
}

/* Returns 0, or the status that has stopped it. */
static uint32_t store(struct user_file *f, uint32_t n_objects)
{
	const uint64_t end_ns = now() + RETRY_NS;
	const uint32_t len = search.burst.object_bytes ?: OBJECT_BYTES_MAX;
	const bool promised = f->granted_bytes && is_stable();

	while (f->n_objects < n_objects) {
		const uint32_t status =
			io_write(client_of(f->volume), f->pool, len, &f->objects[f->n_objects]);

		if (!status) {
			f->n_objects++;
			search.written_bytes += OBJECT_BYTES_MAX;
			continue;
		}
		if (status != ENOSPC || !promised || !is_stable() || misreads_take_space())
			return status;
		if (now() > end_ns)
			fail("data that a grant covers cannot be stored; statfs has %" PRIu64
			     " KiB free",
			     space_now().free_bytes >> 10);
		run_for(2 * SECOND);
	}
	return 0;
}

uint32_t files_write(struct volume *v, enum cfs_pool_id pool, uint32_t n_objects,
		     enum write_mode mode)
{
	const uint64_t bytes = (uint64_t)n_objects * OBJECT_BYTES_MAX;
	struct user_file *f = NULL;
	uint32_t status = create(v, &f);

	if (status)
		return status;
	if (pool != CFS_POOL_REPLICATED)
		set_layout(f, pool);
	if (mode != WRITE_UNCOVERED) {
		if (!io_take_grant(client_of(v), bytes))
			return ENOSPC;
		f->granted_bytes = bytes;
	}
	status = store(f, n_objects);
	if (status) {
		give_up(f);
		return status;
	}
	f->state = FILE_WRITTEN;
	f->first_target = first_target(f);
	f->degraded = lacks_replicas(f);
	return mode == WRITE_UNCOMMITTED ? 0 : commit(f);
}

void files_remove(struct user_file *f)
{
	const struct volume *v = f->volume;
	const struct cfs_unlink_req req = { .dir = cfs_cpu_to_le64(v->ino),
					    .hint_ino = cfs_cpu_to_le64(f->ino),
					    .name_len = cfs_cpu_to_le32(NAME_BYTES) };
	const bool committed = f->state == FILE_COMMITTED;
	uint32_t status;

	f->trashed_ns = now();
	f->expires_ns = now() + v->trash_seconds * SECOND;
	files_set_state(f, FILE_GONE);
	status = files_ask(client_of(v), CFS_OP_UNLINK, &req, sizeof(req),
			   (uint32_t)(f - search.files));
	f->named = status == ESTALE;
	if (committed && status && status != ESTALE)
		fail("the removal of a file ends with status %u", status);
	if (committed && !status && v->trash_seconds)
		files_set_state(f, FILE_TRASHED);
}

static void write_some(enum write_mode mode)
{
	struct volume *v = files_any_volume();
	uint32_t status = 0;

	if (!v)
		return;
	for (unsigned left = 1 + pick(3); left && !status; left--)
		status = files_write(v, files_any_pool(), 1 + pick(FILE_OBJECTS_MAX), mode);
	note("files are written%s: status %u",
	     mode == WRITE_UNCOMMITTED ? " but not committed" : "", status);
}

void event_write(void)
{
	write_some(WRITE_COVERED);
}

void event_write_uncommitted(void)
{
	write_some(WRITE_UNCOMMITTED);
}

void event_commit(void)
{
	struct user_file *f = files_any(FILE_WRITTEN);

	if (f) {
		note("a file is committed late");
		files_commit(f);
	}
}

void event_read(void)
{
	const struct user_file *f = files_any(FILE_COMMITTED);

	for (uint32_t i = 0; f && i < f->n_objects; i++)
		io_read(f->objects[i]);
}

void event_remove(void)
{
	note("files are removed");
	for (unsigned left = 1 + pick(4); left; left--) {
		struct user_file *f = files_any(FILE_COMMITTED);

		if (f)
			files_remove(f);
	}
}

void event_reserve(void)
{
	const uint64_t bytes = 1 + space_now().free_bytes * pick(60) / 100;
	struct cfs_fallocate_req req = { .len = cfs_cpu_to_le64(bytes) };
	struct volume *v = files_any_volume();
	struct user_file *f = NULL;

	if (!v || create(v, &f))
		return;
	note("fallocate reserves %" PRIu64 " KiB", bytes >> 10);
	req.ino = cfs_cpu_to_le64(f->ino);
	search.written_bytes += bytes;
	script_ask(client_of(v), CFS_OP_FALLOCATE, &req, sizeof(req));
	search.written_bytes += bytes; /* the request may have waited */
}

void files_tier_command(const struct user_file *f, enum cfs_s3_action action)
{
	const uint32_t shard = f->volume->shard;
	const struct {
		struct cfs_s3_req head;
		cfs_le64 ino;
	} req = { { .action = cfs_cpu_to_le32(action), .shard = cfs_cpu_to_le32(shard) },
		  cfs_cpu_to_le64(f->ino) };
	struct cfs_s3_tier *tier =
		leader_of(shard) ? member_of(leader_of(shard), shard)->tier : NULL;
	json_t *reply = NULL;
	const char *why;

	if (tier)
		cfs_tier_command(tier, (const uint8_t *)&req, sizeof(req), &reply, &why);
	json_decref(reply);
}

void event_tier(void)
{
	static const struct {
		enum cfs_s3_action action;
		const char *name;
	} actions[] = { { CFS_S3_EVICT, "evict" },
			{ CFS_S3_PIN, "pin" },
			{ CFS_S3_UNPIN, "unpin" },
			{ CFS_S3_FLUSH, "flush" } };
	const unsigned chosen = pick(CFS_ARRAY_SIZE(actions));
	const struct user_file *f = files_any(FILE_COMMITTED);

	if (!f)
		return;
	note("s3 %s", actions[chosen].name);
	search.pinned |= actions[chosen].action == CFS_S3_PIN;
	files_tier_command(f, actions[chosen].action);
}
