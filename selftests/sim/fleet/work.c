// SPDX-License-Identifier: MIT
/* work.c - a client's operations. Each file belongs to one client, and holds one object. */
#include "fleet.h"

#include "server/target/fetch.h"

#include <sys/stat.h>

#define MIXED_FILES 48u /* of each client */
#define FILL_BYTES 4608u
#define NAME_BYTES 12u
#define READ_LIMIT_NS (60 * SECOND)
#define LATE_COMMIT_MS 40000u

static void rest(struct client *c)
{
	const uint32_t pause_ms = world->shape.gentle ? 400 : 100;

	c->object = NULL;
	c->file = NULL;
	c->mutating = false;
	client_pause(c, world->workload == WORK_FILL ? 0 : pick(pause_ms) * MS, work_next);
}

/* A file whose last request has no answer is left alone from now on. */
void work_abandon(struct client *c)
{
	if (c->file && c->mutating)
		*c->file = (struct file){ 0 };
	if (c->file && c->object && c->object->state <= OBJECT_WRITTEN)
		c->object->state = OBJECT_DEAD;
	c->file = NULL;
	c->object = NULL;
	c->mutating = false;
}

/* ---- reading ---- */

static void start_read(struct client *c);
static void read_next(struct client *c);

static void verify(struct client *c)
{
	static uint8_t want[OBJECT_BYTES_MAX], got[OBJECT_BYTES_MAX];
	const uint8_t *have[CFS_EC_WIDTH_MAX];
	bool degraded = false;

	for (uint32_t i = 0; i < c->have; i++) {
		have[i] = c->fragments[i];
		degraded |= c->group.pool && c->have_slots[i] >= c->group.data;
	}
	for (uint32_t slot = 0; slot < c->group.data; slot++) {
		const uint32_t len = truth_bytes(c->object, slot, want);

		if (c->group.pool)
			cfs_ec_rebuild(c->group.pool, len, c->have_slots, have, slot, got);
		if (memcmp(want, c->group.pool ? got : have[0], len) != 0)
			fail("object " OID_FORMAT " reads wrong", OID_ARGS(c->object->oid));
	}
	world->counts.reads++;
	world->counts.degraded_reads += degraded;
	rest(c);
}

static void read_done(struct client *c, uint32_t status, const struct cfs_msg *reply)
{
	const uint32_t len = cfs_stored_len(&c->object->oid, c->object->len);
	uint32_t crcs[CFS_OBJECT_CRCS];
	struct cfs_obj_read_rep rep;

	if (!status && (cfs_object_reply(reply, &rep, crcs) || cfs_le32_to_cpu(rep.len) != len)) {
		fail("a malformed reply for object " OID_FORMAT, OID_ARGS(c->object->oid));
		return;
	}
	if (!status) {
		memcpy(c->fragments[c->have], reply->payload, len);
		c->have_slots[c->have++] = c->group.holders[c->at].slot;
	}
	c->transient |= status && status != CFS_E_NOOBJECT && status != CFS_E_CORRUPT;
	c->at++;
	if (status == CFS_E_MAPEPOCH)
		client_fetch_map(c, start_read);
	else
		read_next(c);
}

static bool is_worth_asking(const struct client *c, const struct cfs_holder *holder)
{
	for (uint32_t i = 0; i < c->have; i++)
		if (c->have_slots[i] == holder->slot)
			return false;
	return holder->up;
}

static void read_next(struct client *c)
{
	struct cfs_obj_read_req req = { .len = cfs_cpu_to_le32(
						cfs_stored_len(&c->object->oid, c->object->len)) };

	if (c->have == c->group.data) {
		verify(c);
		return;
	}
	for (; c->at < c->group.n_holders; c->at++) {
		const struct cfs_holder *holder = &c->group.holders[c->at];

		c->transient |= !holder->up;
		if (!is_worth_asking(c, holder))
			continue;
		req.oid = cfs_oid_stored(&c->object->oid, holder->slot);
		req.target = cfs_cpu_to_le32(holder->target);
		call_target(c, holder->target, CFS_OP_OBJ_READ, &req, sizeof(req), read_done);
		return;
	}
	follow_map();
	if (c->object->state == OBJECT_LIVE && !c->transient && c->map->epoch == world->map->epoch)
		fail("client %u is told that object " OID_FORMAT " is lost", c->index,
		     OID_ARGS(c->object->oid));
	client_fetch_map(c, start_read);
}

static void start_read(struct client *c)
{
	c->at = c->have = 0;
	c->transient = false;
	if (world->outage)
		c->began_ns = now();
	if (c->object->state != OBJECT_LIVE)
		rest(c);
	else if (now() > c->began_ns + READ_LIMIT_NS)
		fail("client %u cannot read " OID_FORMAT, c->index, OID_ARGS(c->object->oid));
	else if (cfs_map_locate(c->map, cfs_map_group(c->map, &c->object->oid), &c->group))
		read_next(c);
	else
		client_fetch_map(c, start_read);
}

static void read_object(struct client *c, struct object *o)
{
	c->file = NULL;
	c->mutating = false;
	c->object = o;
	c->began_ns = now();
	start_read(c);
}

/* ---- writing ---- */

static void start_write(struct client *c);

static void committed(struct client *c, uint32_t status, const struct cfs_msg *reply)
{
	if (!status)
		status = cfs_get_le32((const uint8_t *)reply->body + sizeof(struct cfs_commit_rep));
	if (status) {
		fail("client %u cannot commit to inode %" PRIu64 ": status %u", c->index,
		     c->file->ino, status);
		return;
	}
	trace("client %u has committed " OID_FORMAT, c->index, OID_ARGS(c->object->oid));
	if (c->file->object)
		c->file->object->state = OBJECT_DEAD;
	c->file->object = c->object;
	c->object->state = OBJECT_LIVE;
	world->counts.commits++;
	if (world->workload == WORK_FILL)
		read_object(c, c->object);
	else
		rest(c);
}

static bool targets_changed(const struct client *c)
{
	struct cfs_placement group;

	CFS_ASSERT(cfs_map_locate(c->map, cfs_map_group(c->map, &c->object->oid), &group));
	for (uint32_t slot = 0; slot < group.width; slot++)
		if (group.holders[slot].target != c->group.holders[slot].target)
			return true;
	return false;
}

static void commit(struct client *c)
{
	const cfs_le32 len = cfs_cpu_to_le32(c->object->len);
	const struct {
		struct cfs_commit_req head;
		struct cfs_commit_item item;
		struct cfs_extent extent;
	} req = { { .n = cfs_cpu_to_le32(1) },
		  { .ino = cfs_cpu_to_le64(c->file->ino), .n_extents = cfs_cpu_to_le32(1) },
		  { .len = len, .oid = c->object->oid, .obj_len = len } };

	if (c->heard_epoch > c->map->epoch) {
		client_fetch_map(c, commit);
	} else if (targets_changed(c)) {
		c->object->state = OBJECT_DEAD;
		start_write(c);
	} else {
		c->mutating = true;
		c->object->state = OBJECT_UNSURE;
		if (c->file->object)
			c->file->object->state = OBJECT_UNSURE;
		call_leader(c, CFS_OP_COMMIT, &req, sizeof(req), committed);
	}
}

static void write_next(struct client *c);

static void write_again(struct client *c)
{
	client_fetch_map(c, start_write);
}

static void write_done(struct client *c, uint32_t status, const struct cfs_msg *reply)
{
	(void)reply;
	if (!status) {
		write_next(c);
		return;
	}
	if (status != CFS_E_MAPEPOCH && status != ENODEV && status != ENOTCONN &&
	    status != CFS_E_GRACE && !(status == EIO && world->failing))
		fail("client %u cannot write: status %u", c->index, status);
	c->object->state = OBJECT_DEAD;
	if (status == EIO) /* or the abandoned replicas would fill the other disks */
		client_pause(c, 500 * MS, write_again);
	else
		write_again(c);
}

static void write_next(struct client *c)
{
	struct object *o = c->object;
	struct {
		struct cfs_obj_write_req head;
		cfs_le32 crc;
	} req;
	uint32_t slot, crc;

	if (!o->unsent) {
		o->state = OBJECT_WRITTEN;
		trace("client %u has written " OID_FORMAT " by map %" PRIu64, c->index,
		      OID_ARGS(o->oid), c->map->epoch);
		if (world->stormy && !pick(150))
			client_reset(c);
		else if (world->stormy && c->index < 2 && !pick(15))
			client_pause(c, pick(1 + pick(LATE_COMMIT_MS)) * MS, commit);
		else
			commit(c);
		return;
	}
	slot = (uint32_t)__builtin_ctz(o->unsent);
	o->unsent &= o->unsent - 1;
	o->written_in_isolation |= !is_reachable(server_of(c->group.holders[slot].target));
	c->call.payload = c->fragments[0];
	c->call.payload_len = truth_bytes(o, slot, c->fragments[0]);
	cfs_payload_crcs(c->call.payload, c->call.payload_len, &crc);
	req.head = (struct cfs_obj_write_req){ cfs_oid_stored(&o->oid, slot),
					       cfs_cpu_to_le32(c->group.holders[slot].target),
					       cfs_cpu_to_le32(c->call.payload_len) };
	req.crc = cfs_cpu_to_le32(crc);
	call_target(c, c->group.holders[slot].target, CFS_OP_OBJ_WRITE, &req,
		    sizeof(req.head) + sizeof(req.crc), write_done);
}

/* False if the pool has no writable group. */
static bool name_object(const struct client *c, enum cfs_pool_id pool, struct cfs_oid *ret)
{
	const uint32_t names = cfs_pool_names(&c->map->pools[pool]);
	const uint32_t first = world->workload == WORK_FILL ? c->at : pick(CFS_MAP_PGS_MAX);

	ret->owner = cfs_cpu_to_le64(c->session);
	for (uint32_t i = 0; i < names; i++) {
		const uint64_t named = cfs_pg_make(pool, (first + i) % names);

		ret->seq = cfs_cpu_to_le64(named << CFS_OID_PG_SHIFT | (c->oid_seq + 1));
		if (cfs_map_access(c->map, cfs_map_group(c->map, ret)) != CFS_GROUP_UNWRITABLE)
			return true;
	}
	return false;
}

static void start_write(struct client *c)
{
	struct cfs_oid oid;

	if (world->n_objects == OBJECTS_MAX ||
	    (!name_object(c, c->file->pool, &oid) && !name_object(c, CFS_POOL_REPLICATED, &oid))) {
		rest(c);
		return;
	}
	CFS_ASSERT(cfs_map_locate(c->map, cfs_map_group(c->map, &oid), &c->group));
	c->object = &world->objects[world->n_objects++];
	c->object->oid = oid;
	c->oid_seq++;
	c->object->len = c->file->len;
	for (uint32_t slot = 0; slot < c->group.width; slot++)
		c->object->unsent |= (uint32_t)c->group.holders[slot].up << slot;
	write_next(c);
}

/* ---- names ---- */

static void layout_set(struct client *c, uint32_t status, const struct cfs_msg *reply)
{
	(void)reply;
	if (status)
		c->file->pool = CFS_POOL_REPLICATED;
	client_fetch_map(c, start_write);
}

static void created(struct client *c, uint32_t status, const struct cfs_msg *reply)
{
	struct cfs_setattr_req req = { .mode = cfs_cpu_to_le32(c->file->pool),
				       .valid = cfs_cpu_to_le32(CFS_SA_LAYOUT) };
	struct cfs_make_rep rep;

	if (status || cfs_le32_to_cpu(reply->hdr.body_len) != sizeof(rep)) {
		fail("client %u gets no new file: status %u", c->index, status);
		return;
	}
	memcpy(&rep, reply->body, sizeof(rep));
	req.ino = rep.entry.attr.ino;
	c->file->ino = cfs_le64_to_cpu(req.ino);
	if (c->file->pool)
		call_leader(c, CFS_OP_SETATTR, &req, sizeof(req), layout_set);
	else
		start_write(c);
}

static void call_with_name(struct client *c, enum cfs_opcode opcode, const void *req, size_t len,
			   reply_fn *done)
{
	char body[sizeof(c->call.body)];

	memcpy(body, req, len);
	snprintf(body + len, sizeof(body) - len, "%04x%08x", c->index, c->file->name);
	call_leader(c, opcode, body, len + NAME_BYTES, done);
}

static void create(struct client *c, enum cfs_pool_id pool, uint32_t len)
{
	const struct cfs_mknode_req req = { .dir = cfs_cpu_to_le64(CFS_INO_ROOT),
					    .mode = cfs_cpu_to_le32(S_IFREG | 0644),
					    .name_len = cfs_cpu_to_le32(NAME_BYTES) };

	*c->file = (struct file){ .name = c->names++, .len = len, .pool = pool };
	call_with_name(c, CFS_OP_MKNODE, &req, sizeof(req), created);
}

static void unlinked(struct client *c, uint32_t status, const struct cfs_msg *reply)
{
	(void)reply;
	if (status)
		fail("client %u cannot unlink a file: status %u", c->index, status);
	if (c->file->object)
		c->file->object->state = OBJECT_DEAD;
	*c->file = (struct file){ 0 };
	rest(c);
}

static void unlink_file(struct client *c)
{
	const struct cfs_unlink_req req = { .dir = cfs_cpu_to_le64(CFS_INO_ROOT),
					    .hint_ino = cfs_cpu_to_le64(c->file->ino),
					    .name_len = cfs_cpu_to_le32(NAME_BYTES) };

	c->mutating = true;
	if (c->file->object)
		c->file->object->state = OBJECT_UNSURE;
	call_with_name(c, CFS_OP_UNLINK, &req, sizeof(req), unlinked);
}

static void mixed_operation(struct client *c)
{
	struct object *other = world->clients[pick(CLIENTS)].files[pick(MIXED_FILES)].object;
	const enum cfs_pool_id pool = pick(CFS_POOLS);
	const uint32_t dice = pick(10);

	c->file = &c->files[pick(MIXED_FILES)];
	if (!c->file->ino)
		create(c, cfs_map_pool_possible(c->map, pool) ? pool : CFS_POOL_REPLICATED,
		       FILL_BYTES + pick(1 + pick(OBJECT_BYTES_MAX - FILL_BYTES)));
	else if (dice < 2)
		start_write(c);
	else if (dice == 2)
		unlink_file(c);
	else if (other)
		read_object(c, other);
	else
		rest(c);
}

void work_next(struct client *c)
{
	if (c->heard_epoch > c->map->epoch) {
		client_fetch_map(c, work_next);
	} else if (world->workload == WORK_MIXED) {
		mixed_operation(c);
	} else if (world->workload == WORK_FILL &&
		   world->filled < c->map->pools[CFS_POOL_REPLICATED].n_pgs) {
		c->at = world->filled++;
		c->file = &c->files[c->names % FILES_MAX];
		create(c, CFS_POOL_REPLICATED, FILL_BYTES);
	} else {
		rest(c);
	}
}
