// SPDX-License-Identifier: MIT
/* script.c - see script.h. */
#include "script.h"

#include <claudefs/wire_volume.h>
#include <limits.h>

#define LIMIT_NS (60 * SECOND)
#define NAME_BYTES 9U

static struct {
	bool arrived;
	uint32_t status;
	_Alignas(uint64_t) uint8_t body[CFS_ROWS_BYTES_MAX];
} answer;

static uint8_t request[CALL_BODY_MAX];

static void take_answer(struct client *c, uint32_t status, const struct cfs_msg *reply)
{
	answer.arrived = true;
	answer.status = status;
	if (!status && reply->hdr.body_len)
		memcpy(answer.body, reply->body,
		       cfs_min(sizeof(answer.body), (size_t)cfs_le32_to_cpu(reply->hdr.body_len)));
	if (!status && reply->hdr.payload_len)
		memcpy(c->fragments[0], reply->payload,
		       cfs_min(OBJECT_BYTES_MAX, cfs_le32_to_cpu(reply->hdr.payload_len)));
}

/* False if the world has failed. */
static bool step(const struct client *c, uint64_t since_ns)
{
	if (now() > since_ns + LIMIT_NS)
		fail("request %u of client %u hangs", cfs_le16_to_cpu(c->call.hdr.opcode),
		     c->index);
	if (!world->failed)
		cfs_sim_step(world->sim);
	return !world->failed;
}

/* It also stops the client's own activity. */
bool script_take_over(struct client *c)
{
	const uint64_t since_ns = now();

	while ((!c->session || !c->map || c->call.done) && step(c, since_ns))
		;
	c->next = NULL;
	answer.arrived = false;
	return !world->failed;
}

static uint32_t await_answer(const struct client *c)
{
	const uint64_t since_ns = now();

	while (!answer.arrived && c->session && step(c, since_ns))
		;
	return answer.arrived ? answer.status : ESTALE;
}

uint32_t script_ask(struct client *c, enum cfs_opcode opcode, const void *body, size_t len)
{
	if (!script_take_over(c))
		return ESTALE;
	call_leader(c, opcode, body, len, take_answer);
	return await_answer(c);
}

uint32_t script_ask_target(struct client *c, uint32_t target, enum cfs_opcode opcode,
			   const void *body, size_t len)
{
	if (!script_take_over(c))
		return ESTALE;
	call_target(c, target, opcode, body, len, take_answer);
	return await_answer(c);
}

const void *script_reply(void)
{
	return answer.body;
}

static uint32_t ask_leader(struct client *c, enum cfs_opcode opcode, size_t len)
{
	return script_ask(c, opcode, request, len);
}

/* Returns the new length of the request. */
static size_t append(size_t len, const void *data, size_t more)
{
	CFS_ASSERT(len + more <= sizeof(request));
	if (data)
		memcpy(request + len, data, more);
	else
		memset(request + len, 'x', more);
	return len + more;
}

static size_t append_name(size_t len, const struct file *f)
{
	char name[NAME_BYTES + 1];

	snprintf(name, sizeof(name), "s%08x", f->name);
	return append(len, name, NAME_BYTES);
}

void script_begin(void)
{
	world->workload = WORK_FILL;
	world->filled = UINT_MAX;
	for (struct client *c = world->clients; c < world->clients + CLIENTS; c++)
		script_take_over(c);
}

uint32_t script_fetch_map(struct client *c)
{
	if (!script_take_over(c))
		return ESTALE;
	client_fetch_map(c, NULL);
	return script_take_over(c) ? 0 : ESTALE;
}

uint32_t script_create(struct client *c, struct file *f, uint32_t mode, const char *target)
{
	const uint32_t target_len = target ? (uint32_t)strlen(target) : 0;
	const struct cfs_mknode_req req = { .dir = cfs_cpu_to_le64(CFS_INO_ROOT),
					    .mode = cfs_cpu_to_le32(mode),
					    .name_len = cfs_cpu_to_le32(NAME_BYTES),
					    .target_len = cfs_cpu_to_le32(target_len) };
	const size_t len = append(append_name(append(0, &req, sizeof(req)), f), target, target_len);
	const uint32_t status = ask_leader(c, CFS_OP_MKNODE, len);
	struct cfs_make_rep rep;

	memcpy(&rep, answer.body, sizeof(rep));
	f->ino = status ? 0 : cfs_le64_to_cpu(rep.entry.attr.ino);
	return status;
}

uint32_t script_remove(struct client *c, struct file *f, bool directory)
{
	const struct cfs_unlink_req req = { .dir = cfs_cpu_to_le64(CFS_INO_ROOT),
					    .hint_ino = cfs_cpu_to_le64(f->ino),
					    .rmdir = directory,
					    .name_len = cfs_cpu_to_le32(NAME_BYTES) };

	if (f->object)
		f->object->state = OBJECT_UNSURE;
	return ask_leader(c, CFS_OP_UNLINK, append_name(append(0, &req, sizeof(req)), f));
}

uint32_t script_setxattr(struct client *c, const struct file *f, uint32_t len)
{
	static const char name[] = "user.fill";
	const struct cfs_setxattr_req req = { .ino = cfs_cpu_to_le64(f->ino),
					      .name_len = cfs_cpu_to_le32(sizeof(name) - 1),
					      .value_len = cfs_cpu_to_le32(len) };
	const size_t head = append(append(0, &req, sizeof(req)), name, sizeof(name) - 1);

	return ask_leader(c, CFS_OP_SETXATTR, append(head, NULL, len));
}

/* With @extent, or else with item->inline_len bytes. */
static uint32_t commit(struct client *c, const struct cfs_commit_item *item,
		       const struct cfs_extent *extent)
{
	const struct cfs_commit_req head = { .n = cfs_cpu_to_le32(1) };
	const size_t len =
		append(append(append(0, &head, sizeof(head)), item, sizeof(*item)), extent,
		       extent ? sizeof(*extent) : cfs_le32_to_cpu(item->inline_len));
	const uint32_t status = ask_leader(c, CFS_OP_COMMIT, len);

	return status ? status : cfs_get_le32(answer.body + sizeof(struct cfs_commit_rep));
}

uint32_t script_write_inline(struct client *c, const struct file *f, uint32_t len)
{
	const struct cfs_commit_item item = { .ino = cfs_cpu_to_le64(f->ino),
					      .flags = cfs_cpu_to_le32(CFS_CI_INLINE),
					      .inline_len = cfs_cpu_to_le32(len) };

	return commit(c, &item, NULL);
}

uint32_t script_commit(struct client *c, const struct file *f)
{
	const cfs_le32 len = cfs_cpu_to_le32(f->len);
	const struct cfs_extent extent = { .len = len, .oid = f->object->oid, .obj_len = len };
	const struct cfs_commit_item item = { .ino = cfs_cpu_to_le64(f->ino),
					      .n_extents = cfs_cpu_to_le32(1) };
	uint32_t status;

	if (!script_take_over(c) || c->session != cfs_le64_to_cpu(f->object->oid.owner))
		return ESTALE;
	f->object->state = OBJECT_UNSURE;
	c->commit_epoch = f->object->map_epoch;
	status = commit(c, &item, &extent);
	if (status != ESTALE)
		f->object->state = status ? OBJECT_DEAD : OBJECT_LIVE;
	world->counts.commits += !status;
	return status;
}

uint32_t script_write_replica(struct client *c, const struct object *o,
			      const struct cfs_holder *holder)
{
	const uint32_t len = truth_bytes(o, holder->slot, c->fragments[0]);
	const struct cfs_obj_write_req head = { cfs_oid_stored(&o->oid, holder->slot),
						cfs_cpu_to_le32(holder->target),
						cfs_cpu_to_le32(len) };
	uint32_t crc;
	cfs_le32 wire_crc;

	c->call.payload = c->fragments[0];
	c->call.payload_len = len;
	cfs_payload_crcs(c->call.payload, len, &crc);
	wire_crc = cfs_cpu_to_le32(crc);
	return script_ask_target(c, holder->target, CFS_OP_OBJ_WRITE, request,
				 append(append(0, &head, sizeof(head)), &wire_crc,
					sizeof(wire_crc)));
}

uint32_t script_write(struct client *c, struct file *f, uint32_t pg, uint32_t slots)
{
	struct cfs_placement group;
	uint32_t status = 0;

	if (!script_take_over(c))
		return ESTALE;
	CFS_ASSERT(world->n_objects < OBJECTS_MAX && cfs_map_locate(c->map, pg, &group));
	f->object = &world->objects[world->n_objects++];
	f->object->oid.owner = cfs_cpu_to_le64(c->session);
	f->object->oid.seq = cfs_cpu_to_le64((uint64_t)pg << CFS_OID_PG_SHIFT | ++c->oid_seq);
	f->object->len = f->len;
	for (uint32_t slot = 0; slot < slots && !status; slot++)
		if (group.holders[slot].up)
			status = script_write_replica(c, f->object, &group.holders[slot]);
	f->object->state = status ? OBJECT_DEAD : OBJECT_WRITTEN;
	return status;
}

uint32_t script_read(struct client *c, const struct file *f, uint32_t target)
{
	const struct cfs_obj_read_req req = { .oid = f->object->oid,
					      .target = cfs_cpu_to_le32(target),
					      .len = cfs_cpu_to_le32(f->len) };

	return script_ask_target(c, target, CFS_OP_OBJ_READ, &req, sizeof(req));
}
