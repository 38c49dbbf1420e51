// SPDX-License-Identifier: MIT
/*
 * job_packing.c - reads, rewrites and removes small files while the leaders pack them. A leader may
 * fail at each step of a pack.
 */
#include "base/hash.h"
#include "client/data/read/pack_cache.h"
#include "server/target/request.h"
#include "selftests/sim/clients/cluster.h"
#include "selftests/sim/clients/faults.h"
#include "selftests/sim/clients/programs.h"
#include "selftests/sim/clients/stored.h"
#include "server/leader/shard.h"
#include "server/meta/pack/pack.h"
#include "server/node/node_i.h"
#include "server/target/copies.h"

#define SMALL_FILES 6u
#define SMALL_CELLS (CFS_INLINE_MAX / CELL_BYTES)
#define REST_MAX_NS (3 * SECOND)
#define STEP_MAX_NS (200 * MS)

static struct file *small[SMALL_FILES];
static bool has_begun; /* The faults have. */

/* ---- the leaders ---- */

/* Leases only tell which files are in use, and clients must not depend on that. */
WRAP(bool, cfs_shard_is_leased, const struct cfs_shard *leader, uint64_t ino)
{
	return cfs_hash_u64(world.seed) % 4 == 0 && __real_cfs_shard_is_leased(leader, ino);
}

static void depose(void *arg)
{
	(void)arg;
	if (!world.ending && faults_depose_leader())
		reach(SAW_DEPOSED_WHILE_PACKING);
}

/* Writers are woken at each step too, so that their changes overtake the pack. */
static void begin_step(const struct cfs_oid *oid)
{
	if (!cfs_oid_is_pack(oid) || !has_begun || world.ending)
		return;
	task_wake(small);
	if (uses(USE_FAILOVERS) && one_in(8))
		after(faults_last(between(0, 2 * MS)), depose, NULL);
}

WRAP(void, cfs_copy_write, struct cfs_reactor *reactor, struct cfs_copy_write *write)
{
	begin_step(&write->oid);
	__real_cfs_copy_write(reactor, write);
}

/* One step at a time may be slow, which leaves the writers time for several calls. */
static struct {
	struct cfs_timer timer;
	struct cfs_reactor *reactor;
	struct cfs_copy_read *read; /* NULL: none is slow */
} slow;

WRAP(void, cfs_copy_read, struct cfs_reactor *reactor, struct cfs_copy_read *read)
{
	struct cfs_clock *clock = cfs_reactor_clock(reactor);

	begin_step(&read->oid);
	if (!cfs_oid_is_pack(&read->oid) || !has_begun || world.ending || slow.read || one_in(2)) {
		__real_cfs_copy_read(reactor, read);
		return;
	}
	slow.reactor = reactor;
	slow.read = read;
	cfs_timer_set(clock, &slow.timer, cfs_clock_boot_ns(clock) + between(0, STEP_MAX_NS));
}

static struct cfs_copy_read *take_slow_read(void)
{
	struct cfs_copy_read *read = slow.read;

	cfs_timer_cancel(cfs_reactor_clock(slow.reactor), &slow.timer);
	slow.read = NULL;
	return read;
}

static void start_slow_read(struct cfs_timer *)
{
	__real_cfs_copy_read(slow.reactor, take_slow_read());
}

WRAP(void, cfs_node_abandon, struct cfs_node *node)
{
	if (slow.read && cfs_reactor_clock(slow.reactor) == node->host.p.clock) {
		struct cfs_copy_read *read = take_slow_read();

		read->done(read, -ECANCELED, NULL);
	}
	__real_cfs_node_abandon(node);
}

WRAP(int, cfs_shard_propose, struct cfs_shard *leader, uint16_t opcode, const void *body,
     size_t size)
{
	const struct cfs_pack_record *record = body;

	if (opcode != CFS_LOG_PACK)
		return __real_cfs_shard_propose(leader, opcode, body, size);
	if (size == offsetof(struct cfs_pack_record, items))
		reach(SAW_DISCARDED_PACK);
	else if (stored_count_writes(&record->oid) < cluster_copies())
		fail("a pack is logged before all its replicas are durable");
	else if (!record->items[0].from.owner)
		reach(SAW_PACK);
	else
		reach(cfs_oid_is_pack(&record->items[0].from) ? SAW_COMPACTED_PACK :
								SAW_PACKED_OBJECT);
	begin_step(&record->oid);
	return __real_cfs_shard_propose(leader, opcode, body, size);
}

WRAP(int, cfs_pack_cache_take, struct cfs_pack_cache *cache, uint64_t ino,
     struct cfs_data_fetch *fetch)
{
	const int err = __real_cfs_pack_cache_take(cache, ino, fetch);

	if (!fetch->len)
		reach(cfs_ino_is_view(ino) ? SAW_PACKED_SNAPSHOT_READ : SAW_PACKED_READ);
	return err;
}

/* ---- programs ---- */

void set_up_packing(struct process *p)
{
	slow.timer.fn = start_slow_read;
	for (unsigned i = 0; uses(USE_PACKING) && i < DIRS; i++) {
		const struct cfs_volume_req req = { .action = cfs_cpu_to_le32(CFS_CONTROL_PACK),
						    .ino = cfs_cpu_to_le64(tree.dirs[i]),
						    .args.pack.enable = cfs_cpu_to_le64(1) };
		struct iovec reply;

		succeeded(p, sys_volume(p, req, "", &reply), "packing");
	}
	for (unsigned i = 0; uses(USE_PACKING) && i < SMALL_FILES; i++)
		small[i] = add_file(p, tree.dirs[i % DIRS], FILE_SHARED, SMALL_CELLS);
}

/* Only a file that has been emptied becomes inline again. */
static bool rewrite(const struct handle *h)
{
	return file_erase(h, 0, SMALL_CELLS) && file_write(h, 0, 1 + pick(SMALL_CELLS)) &&
	       file_sync(h);
}

static void copy_into(struct process *p, const struct handle *to)
{
	struct file *source = small[pick(SMALL_FILES)];
	struct handle from;

	if (source == to->file || !file_open(p, source, O_RDONLY, &from))
		return;
	file_copy(&from, 0, to, 0, SMALL_CELLS);
	file_close(&from);
}

static void use_small_file(struct process *p)
{
	struct handle h;

	if (!file_open(p, small[pick(SMALL_FILES)], O_RDWR, &h))
		return;
	if (one_in(3))
		rewrite(&h);
	else if (one_in(2))
		file_read(&h, 0, SMALL_CELLS, NULL);
	else if (one_in(4))
		copy_into(p, &h);
	else if (file_use(&h) && one_in(2))
		file_sync(&h);
	file_close(&h);
}

/* The snapshot then has a saved inode, and either saved data or the data that is to be packed. */
static void change_after_snapshot(struct process *p, const struct handle *h, bool rewrites)
{
	struct observation seen;
	uint64_t snapshot;

	if (!take_snapshot(p, h->file->dir, &snapshot, &seen))
		return;
	if (rewrites)
		rewrite(h);
	else
		file_succeeded(h, sys_utimes(p, h->file->ino, 1));
	if (!world.ending)
		task_sleep(between(SECOND, 2 * REST_MAX_NS));
	if (think(p))
		file_check_copy(p, h->file, snapshot, &seen);
}

/* Neither its size nor its layout tells the leader that the pack is outdated. */
static void change_in_place(const struct handle *h)
{
	if (!file_write(h, pick(SMALL_CELLS), 1) || !file_sync(h) || world.ending)
		return;
	task_sleep(between(0, 2 * STEP_MAX_NS));
	file_stored(h->file, 0, 0);
}

static void use_temporary_file(struct process *p)
{
	const uint64_t dir = tree.dirs[pick(DIRS)];
	struct handle h;

	if (!file_create(p, dir, FILE_TEMPORARY, SMALL_CELLS, &h))
		return;
	if (file_write(&h, 0, SMALL_CELLS) && file_sync(&h)) {
		if (one_in(3))
			change_after_snapshot(p, &h, false);
		else
			task_wait(small, task_clock() + REST_MAX_NS);
		if (one_in(2))
			change_in_place(&h);
		if (file_succeeded(&h, sys_remove(p, dir, h.file->name, false)))
			file_read(&h, 0, SMALL_CELLS, NULL);
	}
	file_close(&h);
}

static void use_small_snapshot(struct process *p)
{
	struct handle h;

	if (!file_open(p, small[pick(SMALL_FILES)], O_RDWR, &h))
		return;
	if (file_erase(&h, 0, 1)) /* The snapshot has a hole where the next extent will be. */
		change_after_snapshot(p, &h, true);
	file_close(&h);
}

void job_packing(struct process *p)
{
	has_begun = true;
	if (one_in(4))
		use_temporary_file(p);
	else if (one_in(12))
		use_small_snapshot(p);
	else
		use_small_file(p);
	if (!world.ending && one_in(2))
		task_wait(small, task_clock() + between(0, REST_MAX_NS));
}
