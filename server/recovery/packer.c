// SPDX-License-Identifier: MIT
/*
 * packer.c - see packer.h.
 *
 * A pass either walks the trees for small files, or examines the PACK_DUE keys. It fills one pack
 * at a time, writes that to all targets of a group, reads it back, and then logs it. The state
 * checks each member again, so nothing here needs a key or a recall.
 */
#include "server/recovery/packer.h"

#include "base/errname.h"
#include "base/limit.h"
#include "server/leader/trash.h"
#include "server/meta/generation.h"
#include "server/meta/level.h"
#include "server/meta/pack/pack.h"
#include "server/meta/staged.h"
#include "server/meta/tier/tier.h"
#include "server/recovery/retainer.h"
#include "server/store/codec.h"
#include "server/target/copies.h"

#include <errno.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#define TICK_NS CFS_NSEC_PER_SEC /* while it waits, it checks so often that it still leads */
#define NAMING_NS (10 * CFS_NSEC_PER_MSEC)
#define PASS_PAUSE_MIN_NS (200 * CFS_NSEC_PER_MSEC)
#define PASS_PAUSE_MAX_NS (60 * CFS_NSEC_PER_SEC)
#define ENTRY_PAUSE_NS 100000u /* after a walk, for each entry: about 1 % of the thread's time */
CFS_LIMIT(STEP_ENTRIES, 256u, 1);
#define DUE_ENTRIES 32u /* what examining one PACK_DUE key counts as */
CFS_LIMIT(SEEN_MAX, 64u, 1);
CFS_LIMIT(BLOCK_SLOTS, 4096u, 1);
CFS_LIMIT(TIGHTEN_FILES_MIN, 64u, 1); /* that a walk must have packed of a block of inodes */
#define TIGHTEN_PAUSE_NS (20 * CFS_NSEC_PER_MSEC)

enum pass_kind { PASS_COMPACT, PASS_WALK, PASS_KINDS };
enum phase { PHASE_COLLECT, PHASE_WRITE, PHASE_VERIFY, PHASE_LOG, PHASE_DISCARD, PHASE_APPLYING };

struct pass {
	enum pass_kind kind;
	enum phase phase;
	bool ending; /* after the present pack */
	uint64_t entries; /* that it has examined */
	uint64_t period_ns; /* the time of day at its start, rounded down to a multiple of cold_ns() */

	struct cfs_pack_walk walk;
	struct cfs_pack_due due;
	struct cfs_pack_due seen[SEEN_MAX_FULL];
	unsigned n_seen;

	struct block {
		uint64_t number, files; /* that have been packed */
	} blocks[BLOCK_SLOTS_FULL];
	unsigned n_tightened;

	/* What has been found, and is not in a pack yet. */
	struct cfs_pack_candidate found[CFS_PACK_MEMBERS_MAX];
	unsigned n_found, n_taken;
	uint8_t source[CFS_PACK_BYTES_MAX]; /* the inline file, or the object `source_oid` */
	struct cfs_oid source_oid;

	/* The new pack. */
	struct cfs_pack_record record;
	unsigned n_items;
	enum cfs_pool_id layout;
	uint32_t len;
	uint8_t data[CFS_PACK_BYTES_MAX];
};

struct cfs_packer {
	struct cfs_replica *r;
	struct cfs_compact *compact;
	struct cfs_task task;
	struct cfs_copy_read read;
	struct cfs_copy_write write;
	bool in_io;
	uint64_t epoch; /* of the leadership that `pass` belongs to */
	struct pass *pass; /* NULL between two */
	uint64_t due_ns[PASS_KINDS];
	uint64_t walks, packs, files, moved, failures;
};

static uint64_t boot_ns(const struct cfs_packer *p)
{
	return cfs_clock_boot_ns(p->r->host->p.clock);
}

static uint64_t cold_ns(const struct cfs_packer *p)
{
	return p->r->host->p.pack_after_ms * CFS_NSEC_PER_MSEC;
}

static void go_on(struct cfs_packer *p, enum phase phase, uint64_t cost)
{
	p->pass->phase = phase;
	cfs_task_run(&p->task, 0, cost);
}

/* ---- passes ---- */

/* A record that gets lost only has those keys examined again. */
static void log_seen(struct cfs_packer *p)
{
	struct pass *pass = p->pass;

	if (pass->n_seen)
		(void)cfs_shard_propose(p->r->shard, CFS_LOG_PACK_SEEN, pass->seen,
					pass->n_seen * sizeof(pass->seen[0]));
	pass->n_seen = 0;
}

/* Return: whether the block was worth it. */
static bool tighten(struct cfs_packer *p, struct block *block)
{
	const cfs_le64 number = cfs_cpu_to_le64(block->number);
	const bool is_worth = block->files >= TIGHTEN_FILES_MIN;

	block->files = 0;
	if (is_worth)
		(void)cfs_shard_propose(p->r->shard, CFS_LOG_TIGHTEN, &number, sizeof(number));
	return is_worth;
}

static void count_in_blocks(struct cfs_packer *p)
{
	struct pass *pass = p->pass;

	for (unsigned i = 0; i < pass->n_items; i++) {
		const uint64_t number =
			cfs_le64_to_cpu(pass->record.items[i].id) / CFS_TIGHTEN_INODES;
		struct block *block = &pass->blocks[number % BLOCK_SLOTS];

		if (block->number != number)
			tighten(p, block);
		block->number = number;
		block->files++;
	}
}

static void end_pass(struct cfs_packer *p)
{
	const uint64_t pause_ns =
		cfs_max(cfs_min(cold_ns(p) / 4, PASS_PAUSE_MAX_NS), PASS_PAUSE_MIN_NS);
	const bool is_walk = p->pass->kind == PASS_WALK;

	log_seen(p);
	p->walks += is_walk;
	p->due_ns[p->pass->kind] =
		boot_ns(p) + pause_ns + (is_walk ? p->pass->entries * ENTRY_PAUSE_NS : 0);
	free(p->pass);
	p->pass = NULL;
	cfs_task_run(&p->task, cfs_min(pause_ns, TICK_NS), 0);
}

static void finish_pass(struct cfs_packer *p)
{
	struct pass *pass = p->pass;

	while (pass->n_tightened < BLOCK_SLOTS) {
		if (tighten(p, &pass->blocks[pass->n_tightened++])) {
			cfs_task_run(&p->task, TIGHTEN_PAUSE_NS, 0);
			return;
		}
	}
	end_pass(p);
}

/* The files stay as they are until the next pass. */
static void fail_pass(struct cfs_packer *p, const char *what, int err)
{
	cfs_warn("packing small files in shard %u: %s: %s", p->r->id, what, cfs_error_name(err));
	p->failures++;
	p->pass->ending = true;
}

static bool may_work(const struct cfs_packer *p)
{
	return p->r->host->map && !p->r->host->p.no_compact && !cfs_meta_holds_deletion(p->r->meta);
}

static void begin_pass(struct cfs_packer *p)
{
	const enum pass_kind kind =
		p->due_ns[PASS_WALK] < p->due_ns[PASS_COMPACT] ? PASS_WALK : PASS_COMPACT;
	const uint64_t now_ns = cfs_clock_real_ns(p->r->host->p.clock);

	if (boot_ns(p) >= p->due_ns[kind] && may_work(p))
		p->pass = calloc(1, sizeof(*p->pass));
	if (p->pass) {
		p->pass->kind = kind;
		p->pass->period_ns = now_ns - now_ns % cold_ns(p);
	}
	cfs_task_run(&p->task, p->pass ? 0 : TICK_NS, 0);
}

/* ---- finding members ---- */

/*
 * The files of one period become cold together. Otherwise a directory that fills slowly would get
 * packs from every walk, which its listing interleaves. A wrong clock may have dated the file in the
 * future.
 */
static bool is_cold(const struct cfs_packer *p, const struct cfs_pack_candidate *file)
{
	const uint64_t now_ns = cfs_clock_real_ns(p->r->host->p.clock);
	const bool is_old = file->ctime_ns + cold_ns(p) < p->pass->period_ns;

	return (is_old || file->ctime_ns >= now_ns + cold_ns(p)) &&
	       !cfs_shard_is_leased(p->r->shard, cfs_le64_to_cpu(file->item.id));
}

/* A walk finds a file once for each of its names. */
static bool is_in_pack(const struct pass *pass, const struct cfs_pack_entry *item)
{
	for (unsigned i = 0; i < pass->n_items; i++)
		if (pass->record.items[i].id == item->id)
			return true;
	return false;
}

/* As for other compaction, only space that is needed is worth the latest backup. */
static bool must_await_backup(const struct cfs_packer *p, const struct cfs_oid *oid)
{
	const uint64_t bytes =
		cfs_meta_retains_file(p->r->meta, 0) ? cfs_meta_retention_cost(p->r->meta, oid) : 0;

	return bytes && !cfs_retention_has_space(p->r, bytes) &&
	       !cfs_shard_lacks_space(p->r->shard);
}

/* These two return the number of candidates, -ENOENT at the end, or -errno. */
static int find_file(struct cfs_packer *p)
{
	struct pass *pass = p->pass;
	const int rc = cfs_meta_pack_walk(p->r->meta, &pass->walk, pass->found, pass->source);
	const struct cfs_oid *from = &pass->found->item.from;

	pass->entries++;
	pass->source_oid = (struct cfs_oid){ 0 };
	if (rc <= 0)
		return rc;
	if (from->owner && (cfs_meta_is_staged(p->r->meta, from) || must_await_backup(p, from)))
		return 0;
	return is_cold(p, pass->found) && !is_in_pack(pass, &pass->found->item);
}

static int find_members(struct cfs_packer *p)
{
	struct pass *pass = p->pass;
	const int count = cfs_meta_pack_moves(p->r->meta, &pass->due, pass->found);

	pass->entries += DUE_ENTRIES;
	if (!count)
		pass->seen[pass->n_seen++] = pass->due;
	if (pass->n_seen == SEEN_MAX)
		log_seen(p);
	return count > 0 && must_await_backup(p, &pass->found->item.from) ? 0 : count;
}

static void find(struct cfs_packer *p)
{
	struct pass *pass = p->pass;
	const int count = pass->kind == PASS_WALK ? find_file(p) : find_members(p);

	pass->n_taken = 0;
	pass->n_found = count > 0 ? (unsigned)count : 0;
	pass->ending = count < 0;
	if (count < 0 && count != -ENOENT)
		fail_pass(p, "the state cannot be read", count);
}

/* ---- filling a pack ---- */

/* An unreadable object stays, and holds up no other. */
static void source_read(struct cfs_copy_read *read, int err, const uint8_t *data)
{
	struct cfs_packer *p = cfs_container_of(read, struct cfs_packer, read);

	p->in_io = false;
	if (err) {
		p->failures++;
		p->pass->n_taken = p->pass->n_found;
	} else {
		memcpy(p->pass->source, data, read->len);
		p->pass->source_oid = read->oid;
	}
	go_on(p, PHASE_COLLECT, read->len);
}

static void read_source(struct cfs_packer *p, const struct cfs_pack_candidate *member)
{
	struct cfs_tier_object object;

	p->read = (struct cfs_copy_read){ .oid = member->item.from,
					  .obj_len = member->from_len,
					  .len = cfs_min(member->from_len, CFS_PACK_BYTES_MAX),
					  .done = source_read };
	p->read.evicted = !cfs_meta_tier_object(p->r->meta, &p->read.oid, &object) &&
			  cfs_is_evicted(object.residence);
	p->in_io = true;
	cfs_copy_read(p->r->host->reactor, &p->read);
}

static bool fits(const struct pass *pass, const struct cfs_pack_candidate *next)
{
	return !pass->n_items ||
	       (pass->len + cfs_le32_to_cpu(next->item.len) <= CFS_PACK_BYTES_MAX &&
		cfs_le64_to_cpu(pass->record.volume) == next->volume &&
		pass->layout == next->layout);
}

static void add_item(struct pass *pass, const struct cfs_pack_candidate *next)
{
	const uint32_t len = cfs_le32_to_cpu(next->item.len);

	memcpy(pass->data + pass->len, pass->source + cfs_le32_to_cpu(next->item.from_off), len);
	pass->len += len;
	pass->record.items[pass->n_items++] = next->item;
	pass->record.volume = cfs_cpu_to_le64(next->volume);
	pass->layout = next->layout;
}

static void collect(struct cfs_packer *p)
{
	struct pass *pass = p->pass;
	const uint64_t first = pass->entries;
	bool full = false;

	while (!pass->ending && !full && pass->entries < first + STEP_ENTRIES) {
		const struct cfs_pack_candidate *next = &pass->found[pass->n_taken];

		if (pass->n_taken == pass->n_found) {
			find(p);
		} else if (!fits(pass, next)) {
			full = true;
		} else if (!cfs_oid_eq(&next->item.from, &pass->source_oid)) {
			read_source(p, next);
			return;
		} else {
			add_item(pass, next);
			pass->n_taken++;
		}
	}
	if (pass->ending && !pass->n_items)
		finish_pass(p);
	else
		go_on(p, full || pass->ending ? PHASE_WRITE : PHASE_COLLECT,
		      (pass->entries - first) * CFS_TASKS_ENTRY_COST);
}

/* ---- storing it ---- */

static void written(struct cfs_copy_write *write, int err)
{
	struct cfs_packer *p = write->user;

	p->in_io = false;
	if (!err && write->degraded) /* The inline data is safer. */
		err = -EHOSTDOWN;
	if (err)
		fail_pass(p, "a pack cannot be written", err);
	go_on(p, err ? PHASE_DISCARD : PHASE_VERIFY, write->len);
}

static void write_pack(struct cfs_packer *p)
{
	struct pass *pass = p->pass;
	struct cfs_oid *oid = &pass->record.oid;
	int rc = -ENOSPC;

	if (pass->kind == PASS_COMPACT || !cfs_shard_lacks_space(p->r->shard))
		rc = cfs_compact_place(p->compact, cfs_object_pool(pass->layout, pass->len),
				       pass->len, CFS_OID_PACK, oid);
	if (rc == -EAGAIN) {
		cfs_task_run(&p->task, NAMING_NS, 0);
	} else if (rc == -ENOSPC) { /* Another layout may have a group. */
		pass->n_items = pass->len = 0;
		go_on(p, PHASE_COLLECT, 0);
	} else if (rc) {
		end_pass(p);
	} else {
		p->write = (struct cfs_copy_write){ .oid = *oid,
						    .data = pass->data,
						    .len = pass->len,
						    .done = written,
						    .user = p };
		p->in_io = true;
		cfs_copy_write(p->r->host->reactor, &p->write);
	}
}

static void read_back(struct cfs_copy_read *read, int err, const uint8_t *data)
{
	struct cfs_packer *p = cfs_container_of(read, struct cfs_packer, read);

	p->in_io = false;
	if (!err && memcmp(data, p->pass->data, read->len) != 0)
		err = -EBADMSG;
	if (err)
		fail_pass(p, "a new pack cannot be read back", err);
	go_on(p, err ? PHASE_DISCARD : PHASE_LOG, 0);
}

static void verify_pack(struct cfs_packer *p)
{
	p->read = (struct cfs_copy_read){ .oid = p->pass->record.oid,
					  .obj_len = p->pass->len,
					  .len = p->pass->len,
					  .done = read_back };
	p->in_io = true;
	cfs_copy_read(p->r->host->reactor, &p->read);
}

/* Without a record, the pack is garbage once the next leader has taken over. */
static void log_pack(struct cfs_packer *p)
{
	struct pass *pass = p->pass;

	if (pass->phase == PHASE_DISCARD)
		pass->n_items = 0;
	if (pass->kind == PASS_WALK)
		count_in_blocks(p);
	pass->phase = PHASE_APPLYING;
	cfs_task_run(&p->task, TICK_NS, 0);
	if (cfs_shard_propose(p->r->shard, CFS_LOG_PACK, &pass->record,
			      offsetof(struct cfs_pack_record, items) +
				      pass->n_items * sizeof(pass->record.items[0])))
		end_pass(p);
}

void cfs_packer_applied(struct cfs_packer *p, uint32_t status)
{
	struct pass *pass = p->pass;

	if (!pass || pass->phase != PHASE_APPLYING)
		return;
	if (status) {
		fail_pass(p, "the state refuses a pack", (int)status);
	} else {
		p->packs += pass->n_items != 0;
		*(pass->kind == PASS_WALK ? &p->files : &p->moved) += pass->n_items;
	}
	pass->n_items = pass->len = 0;
	go_on(p, PHASE_COLLECT, 0);
}

static void step(struct cfs_task *task)
{
	struct cfs_packer *p = cfs_container_of(task, struct cfs_packer, task);
	const uint64_t epoch = cfs_replica_leads(p->r) ? cfs_shard_leader_epoch(p->r->shard) : 0;

	if (!epoch || epoch != p->epoch) {
		free(p->pass);
		p->pass = NULL;
		p->epoch = epoch;
		cfs_task_run(task, TICK_NS, 0);
		return;
	}
	if (!p->pass) {
		begin_pass(p);
		return;
	}
	switch (p->pass->phase) {
	case PHASE_COLLECT:
		collect(p);
		break;
	case PHASE_WRITE:
		write_pack(p);
		break;
	case PHASE_VERIFY:
		verify_pack(p);
		break;
	case PHASE_LOG:
	case PHASE_DISCARD:
		log_pack(p);
		break;
	case PHASE_APPLYING:
		cfs_task_run(task, TICK_NS, 0);
		break;
	}
}

/* ---- life ---- */

struct cfs_packer *cfs_packer_new(struct cfs_replica *r, struct cfs_compact *compact)
{
	struct cfs_packer *p = calloc(1, sizeof(*p));

	if (!p)
		return NULL;
	p->r = r;
	p->compact = compact;
	cfs_task_init(&p->task, r->host->tasks, r->host->p.clock, step);
	return p;
}

void cfs_packer_start(struct cfs_packer *p)
{
	if (cold_ns(p))
		cfs_task_run(&p->task, 0, 0);
}

json_t *cfs_packer_json(const struct cfs_packer *p)
{
	if (!p)
		return json_null();
	return json_pack("{s:I, s:I, s:I, s:I, s:I}", "walks", (json_int_t)p->walks, "packs",
			 (json_int_t)p->packs, "files", (json_int_t)p->files, "moved_files",
			 (json_int_t)p->moved, "failures", (json_int_t)p->failures);
}

void cfs_packer_close(struct cfs_packer *p)
{
	if (p)
		cfs_task_close(&p->task);
}

void cfs_packer_abandon(struct cfs_packer *p)
{
	if (p)
		p->in_io = false;
}

bool cfs_packer_busy(const struct cfs_packer *p)
{
	return p && p->in_io;
}

void cfs_packer_free(struct cfs_packer *p)
{
	if (!p)
		return;
	cfs_task_close(&p->task);
	free(p->pass);
	free(p);
}
