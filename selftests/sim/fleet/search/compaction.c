// SPDX-License-Identifier: MIT
/*
 * compaction.c - files whose data the leaders move into new objects. The model gives an object up
 * when a leader proposes to move it, and checks its file through the extents instead.
 */
#include "search.h"

#include "server/meta/repack.h"

#include <linux/falloc.h>

#define KEPT_BYTES 4096U /* at the start of each object, which no hole takes */
#define EXTENTS_MAX 64U /* of a file and its snapshots */

static void note_relocation(const struct cfs_relocate *head)
{
	const struct cfs_relocate_piece *pieces = (const void *)(head + 1);

	for (uint32_t i = 0; i < (cfs_le32_to_cpu(head->n) & ~CFS_RELOCATE_IN_PLACE); i++) {
		struct object *o = truth_find(&pieces[i].oid);

		if (o) {
			o->relocated = true;
			o->state = OBJECT_DEAD;
		}
	}
	trace("inode %" PRIu64 " is compacted into " OID_FORMAT, cfs_le64_to_cpu(head->ino),
	      OID_ARGS(head->oid));
	reach_if(world->map->n_moves, RARE_COMPACTION_WHILE_MOVING);
}

// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names
int __real_cfs_shard_propose(struct cfs_shard *s, uint16_t opcode, const void *body, size_t len);
int __wrap_cfs_shard_propose(struct cfs_shard *s, uint16_t opcode, const void *body, size_t len);

int __wrap_cfs_shard_propose(struct cfs_shard *s, uint16_t opcode, const void *body, size_t len)
{
	if (opcode == CFS_LOG_RELOCATE)
		note_relocation(body);
	if (opcode == CFS_LOG_DESTAGED)
		staging_check_release(body, len / sizeof(struct cfs_oid));
	return __real_cfs_shard_propose(s, opcode, body, len);
}
// NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)

static void punch_holes(struct user_file *f)
{
	struct cfs_fallocate_req req = {
		.ino = cfs_cpu_to_le64(f->ino),
		.len = cfs_cpu_to_le64(OBJECT_BYTES_MAX - KEPT_BYTES),
		.mode = cfs_cpu_to_le32(FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE),
	};

	f->has_holes = true;
	for (uint64_t i = 0; i < f->n_objects; i++) {
		req.off = cfs_cpu_to_le64(i * OBJECT_BYTES_MAX + KEPT_BYTES);
		if (script_ask(client_of(f->volume), CFS_OP_FALLOCATE, &req, sizeof(req)))
			return;
	}
}

void event_fragment(void)
{
	note("holes are punched into files");
	for (unsigned left = 1 + pick(4); left; left--) {
		struct user_file *f = files_any(FILE_COMMITTED);

		if (f)
			punch_holes(f);
	}
}

/* Reads from the first replica, or from the data fragments. */
static bool has_bytes(struct client *c, const struct cfs_extent *x, uint32_t off,
		      const uint8_t *want, uint32_t len)
{
	const uint32_t stored_len = cfs_stored_len(&x->oid, cfs_le32_to_cpu(x->obj_len));
	struct cfs_placement group;

	follow_map();
	CFS_ASSERT(cfs_map_locate(world->map, cfs_oid_pg(&x->oid), &group));
	while (len) {
		const struct cfs_holder *h = &group.holders[off / stored_len];
		const uint32_t part = cfs_min(len, stored_len - off % stored_len);
		const struct {
			struct cfs_obj_read_req head;
			struct cfs_obj_read_opts opts;
		} req = { { .oid = cfs_oid_stored(&x->oid, h->slot),
			    .target = cfs_cpu_to_le32(h->target),
			    .off = cfs_cpu_to_le32(off % stored_len),
			    .len = cfs_cpu_to_le32(part) },
			  { .flags = cfs_cpu_to_le32(CFS_OBJ_READ_EXACT) } };

		if (!script_take_over(c) || script_fetch_map(c) ||
		    script_ask_target(c, h->target, CFS_OP_OBJ_READ, &req, sizeof(req)))
			return false;
		if (memcmp(want, c->fragments[0], part) != 0)
			fail("compaction has put wrong bytes into " OID_FORMAT, OID_ARGS(x->oid));
		off += part;
		want += part;
		len -= part;
	}
	return true;
}

/* The map keeps the file's first number, also in the trash and in snapshots. */
bool compaction_find_extent(struct cfs_meta *meta, const struct user_file *f, uint64_t off,
			    struct cfs_extent *ret)
{
	struct cfs_map_cursor after[EXTENTS_MAX];
	struct cfs_extent all[EXTENTS_MAX];
	const int count = cfs_meta_map_extents(meta, f->ino, (struct cfs_map_cursor){ 0 }, all,
					       after, EXTENTS_MAX);

	for (int i = count - 1; i >= 0; i--) {
		if (all[i].obj_len &&
		    off - cfs_le64_to_cpu(all[i].file_off) < cfs_le32_to_cpu(all[i].len)) {
			*ret = all[i];
			return true;
		}
	}
	return false;
}

static bool is_intact(const struct user_file *f, uint32_t index)
{
	static uint8_t want[2 * OBJECT_BYTES_MAX];
	const struct object *o = f->objects[index];
	const struct server *s = leader_of(f->volume->shard);
	const uint64_t off = (uint64_t)index * OBJECT_BYTES_MAX;
	struct cfs_meta *meta = s ? member_of(s, f->volume->shard)->replica.meta : NULL;
	struct cfs_extent x;

	if (!meta || !compaction_find_extent(meta, f, off, &x))
		return false;
	if (truth_find(&x.oid) == o) /* the proposal was lost */
		return o->doomed || io_read(o);
	for (uint32_t slot = 0, len = 0; len < o->len; slot++)
		len += truth_bytes(o, slot, want + len);
	reach_if(true, RARE_COMPACTED_FILE_READ);
	return has_bytes(client_of(f->volume), &x,
			 cfs_le32_to_cpu(x.obj_off) + (uint32_t)(off - cfs_le64_to_cpu(x.file_off)),
			 want, f->has_holes ? KEPT_BYTES : o->len);
}

static void verify_part(const struct user_file *f, uint32_t index)
{
	const uint64_t end_ns = now() + READ_NS;

	while (!world->failed && (f->state != FILE_GONE || f->snapshots) && !is_intact(f, index)) {
		if (now() > end_ns)
			fail("inode %" PRIu64 " has lost data after its compaction", f->ino);
		run_for(250 * MS);
	}
}

void compaction_verify(void)
{
	for_each_file(f)
	{
		for (uint32_t i = 0; i < f->n_objects; i++)
			if (f->objects[i]->relocated)
				verify_part(f, i);
	}
}
