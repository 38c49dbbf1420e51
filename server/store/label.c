// SPDX-License-Identifier: MIT
/* label.c - see label.h. */
#include "server/store/label.h"

#include "base/hash.h"
#include "base/log.h"
#include "rpc/codec.h"
#include "server/store/store_i.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define FILTER_BITS (8UL * CFS_LABEL_FILTER_BYTES)
#define FILTER_HASHES 3u
#define TEST_DOUBLINGS 9u /* of one second: a failing write may stall the reads of a drain */
#define PROBES 4u /* each copy of the superblock twice */

static struct cfs_label decode(const struct cfs_disk_super *sb)
{
	const struct cfs_disk_label *rec = &sb->label;
	const uint32_t role = cfs_le32_to_cpu(rec->role);
	struct cfs_label label = {
		.role = role <= CFS_LABEL_METADATA ? (enum cfs_label_role)role : CFS_LABEL_NONE,
		.journal_target = cfs_le32_to_cpu(rec->journal_target),
		.mark = { cfs_le64_to_cpu(rec->founded_ns), cfs_le64_to_cpu(rec->index),
			  cfs_le64_to_cpu(rec->time_ns) },
		.generation = cfs_get_le32(sb->pad),
		.inventory = cfs_le64_to_cpu(rec->inventory),
		.inventory_digest = cfs_le64_to_cpu(rec->inventory_digest),
	};

	memcpy(label.corrupt.bits, rec->corrupt, sizeof(label.corrupt.bits));
	return label;
}

struct cfs_label cfs_store_label(const struct cfs_store *st)
{
	return decode(&st->sb);
}

void cfs_store_set_label(struct cfs_store *st, const struct cfs_label *label)
{
	struct cfs_disk_label *rec = &st->sb.label;

	memcpy(st->sb.pad, &(cfs_le32){ cfs_cpu_to_le32(label->generation) }, sizeof(st->sb.pad));
	rec->role = cfs_cpu_to_le32(label->role);
	rec->journal_target = cfs_cpu_to_le32(label->journal_target);
	rec->founded_ns = cfs_cpu_to_le64(label->mark.founded_ns);
	rec->index = cfs_cpu_to_le64(label->mark.index);
	rec->time_ns = cfs_cpu_to_le64(label->mark.time_ns);
	rec->inventory = cfs_cpu_to_le64(label->inventory);
	rec->inventory_digest = cfs_cpu_to_le64(label->inventory_digest);
	memcpy(rec->corrupt, label->corrupt.bits, sizeof(rec->corrupt));
}

/* The first group takes the first vote slot, before its journal gets an entry. */
static int find_vote(struct cfs_dev *dev, const struct cfs_disk_super *sb, bool *ret_found)
{
	uint8_t *slot;
	bool bad[2];
	int rc;

	if (dev->info.flags & CFS_DEV_F_ZONED) {
		*ret_found = cfs_vote_check(&sb->votes[0], cfs_le64_to_cpu(sb->format_id));
		return 0;
	}
	slot = cfs_aligned_raw(2UL * BLK);
	if (!slot)
		return -ENOMEM;
	rc = cfs_read_blocks(dev, CFS_DISK_VOTE_OFF, slot, 2, bad);
	if (!bad[0] || !bad[1])
		rc = 0;
	if (!rc)
		*ret_found = cfs_vote_check(slot, cfs_le64_to_cpu(sb->format_id)) ||
			     cfs_vote_check(slot + BLK, cfs_le64_to_cpu(sb->format_id));
	free(slot);
	return rc;
}

int cfs_store_peek(struct cfs_dev *dev, struct cfs_store_peek *ret, char *errbuf, size_t errlen)
{
	struct cfs_disk_super sb;
	struct cfs_root root;
	bool has_journal = false;
	int rc = cfs_super_load(&root, dev, &sb, errbuf, errlen);

	if (rc)
		return rc;
	rc = find_vote(dev, &sb, &has_journal);
	if (rc) {
		snprintf(errbuf, errlen, "reading the vote slots failed: %s", strerror(-rc));
		return rc;
	}
	*ret = (struct cfs_store_peek){ .target_id = cfs_le32_to_cpu(sb.target_id),
					.incarnation = cfs_le64_to_cpu(sb.label_time_ns),
					.opened = sb.epoch != 0,
					.has_journal = has_journal,
					.label = decode(&sb) };
	memcpy(ret->cluster, sb.cluster, sizeof(ret->cluster));
	return 0;
}

int cfs_store_peek_at(const char *path, struct cfs_store_peek *ret)
{
	struct cfs_dev *dev = NULL;
	char ignored[128];
	int rc = cfs_dev_open(NULL, path, CFS_DEV_F_READONLY, &dev);

	if (!rc)
		rc = cfs_store_peek(dev, ret, ignored, sizeof(ignored));
	cfs_dev_close(dev);
	return rc;
}

static void test_flushed(struct cfs_dev_req *req)
{
	struct cfs_store *st = cfs_container_of(req, struct cfs_store, label.req);

	cfs_store_submitted(st);
	st->label.busy = false;
	if (req->result >= 0)
		st->write_test.state = CFS_WRITE_TEST_PASSED;
	st->written(st->arg, -EROFS);
}

static void end_write(struct cfs_store *st, int err)
{
	if (st->read_only && !err && !st->stopping) {
		st->label.busy = true;
		st->label.req = (struct cfs_dev_req){ .op = CFS_DEV_FLUSH, .done = test_flushed };
		cfs_store_submit(st, &st->label.req);
		return;
	}
	st->written(st->arg, st->read_only ? -EROFS : err);
}

/* False if none is due. The first call only starts the pause. */
static bool begin_write_test(struct cfs_store *st)
{
	const uint64_t now_ns = cfs_clock_boot_ns(st->clock);
	struct cfs_write_test *test = &st->write_test;

	if (test->state != CFS_WRITE_TEST_WANTED || now_ns < test->due_ns)
		return false;
	test->due_ns = now_ns + (CFS_NSEC_PER_SEC << cfs_min(test->attempts, TEST_DOUBLINGS));
	test->attempts++;
	return test->attempts > 1;
}

/* After a failure the same copy is written again, so that the other one stays whole. */
static void label_written(struct cfs_dev_req *req)
{
	struct cfs_store *st = cfs_container_of(req, struct cfs_store, label.req);

	cfs_store_submitted(st);
	st->label.busy = false;
	if (req->result >= 0)
		st->sb.seq = st->label.super->seq;
	end_write(st, cfs_store_io_error(req));
}

static void submit(struct cfs_store *st, enum cfs_dev_op op, uint64_t seq,
		   void (*done)(struct cfs_dev_req *req))
{
	struct cfs_label_writer *w = &st->label;

	w->iov = (struct iovec){ w->super, sizeof(*w->super) };
	w->req = (struct cfs_dev_req){ .op = op,
				       .flags = op == CFS_DEV_WRITE ? CFS_DEV_DURABLE : 0,
				       .offset = seq & 1 ? CFS_DISK_SB_OFF1 : CFS_DISK_SB_OFF0,
				       .iov = &w->iov,
				       .iovcnt = 1,
				       .len = sizeof(*w->super),
				       .done = done };
	w->busy = true;
	cfs_store_submit(st, &w->req);
}

/* Overwrites the copy other than the one with @good_seq. */
static void write_beside(struct cfs_store *st, uint64_t good_seq)
{
	struct cfs_label_writer *w = &st->label;
	uint64_t seq = cfs_le64_to_cpu(st->sb.seq) + 1;

	seq += !((seq ^ good_seq) & 1);
	*w->super = st->sb;
	w->super->seq = cfs_cpu_to_le64(seq);
	cfs_disk_crc_set(w->super, sizeof(*w->super));
	submit(st, CFS_DEV_WRITE, seq, label_written);
}

static bool is_ours(const struct cfs_store *st, const struct cfs_disk_super *sb)
{
	return cfs_disk_crc_ok(sb, sizeof(*sb)) && sb->format_id == st->sb.format_id &&
	       cfs_le64_to_cpu(sb->seq) + 2 >= st->label.probed_seq;
}

/* Whatever overwrites a superblock does not leave this store's format ID in it. */
static bool is_misread(const struct cfs_store *st, const struct cfs_disk_super *sb)
{
	return !cfs_disk_crc_ok(sb, sizeof(*sb)) && sb->format_id == st->sb.format_id;
}

static void overwritten(struct cfs_store *st)
{
	cfs_err("store: target %u has been overwritten while in use; no more writes are accepted",
		cfs_le32_to_cpu(st->sb.target_id));
	st->failed = true;
	st->write_test.state = CFS_WRITE_TEST_NONE;
	cfs_store_kick(st);
}

/* Writing blindly would make a disk that has been overwritten look like this store again. */
static void probed(struct cfs_dev_req *req)
{
	struct cfs_store *st = cfs_container_of(req, struct cfs_store, label.req);
	struct cfs_label_writer *w = &st->label;
	const uint64_t seq = w->probed_seq - w->probes;

	cfs_store_submitted(st);
	w->busy = false;
	if (st->stopping)
		return;
	if (req->result >= 0 && is_ours(st, w->super)) {
		write_beside(st, seq);
		return;
	}
	w->unreadable |= req->result < 0 || is_misread(st, w->super);
	if (++w->probes < PROBES) {
		submit(st, CFS_DEV_READ, seq - 1, probed);
		return;
	}
	if (!w->unreadable)
		overwritten(st);
	st->written(st->arg, -EIO);
}

static int write_to_zones(struct cfs_zone_job *job)
{
	if (cfs_root_is_overwritten(&job->st->root, &job->st->jobs.super))
		return -EMEDIUMTYPE;
	return cfs_zone_job_write_super(job);
}

static void written_to_zones(struct cfs_zone_job *job, int err)
{
	struct cfs_store *st = job->st;

	st->label.busy = false;
	if (err == -EMEDIUMTYPE)
		overwritten(st);
	end_write(st,
		  cfs_store_io_error(&(struct cfs_dev_req){ .op = CFS_DEV_WRITE, .result = err }));
}

bool cfs_store_write_label(struct cfs_store *st)
{
	struct cfs_label_writer *w = &st->label;

	if (w->busy || st->stopping)
		return false;
	if (st->failed && !begin_write_test(st)) {
		st->written(st->arg, st->read_only ? -EROFS : -EIO);
		return true;
	}
	if (st->zoned) {
		w->busy = true;
		w->job = (struct cfs_zone_job){ .work = write_to_zones,
						.done = written_to_zones,
						.writes_super = true };
		cfs_zone_job_submit(st, &w->job);
		return true;
	}
	if (!w->super)
		w->super = cfs_aligned_raw(sizeof(*w->super));
	if (!w->super)
		return false;
	w->probed_seq = cfs_le64_to_cpu(st->sb.seq);
	w->probes = 0;
	w->unreadable = false;
	submit(st, CFS_DEV_READ, w->probed_seq, probed);
	return true;
}

uint64_t cfs_store_digest(const struct cfs_store *st)
{
	return cfs_index_digest(st->index);
}

int cfs_store_build_digests(struct cfs_store *st, const struct cfs_map *map)
{
	return cfs_index_build_digests(st->index, map);
}

int cfs_store_group_digest(const struct cfs_store *st, uint32_t pg, uint32_t slot,
			   struct cfs_digest *ret)
{
	return cfs_digests_get(cfs_index_digests(st->index), pg, slot, ret);
}

bool cfs_store_was_altered(const struct cfs_store *st)
{
	return st->altered;
}

/* An older server leaves the label as it is, so it counts only with the epoch that wrote it. */
void cfs_label_opened(struct cfs_store *st, uint64_t closed_epoch)
{
	const struct cfs_disk_label *rec = &st->sb.label;

	st->altered = st->was_clean && closed_epoch &&
		      cfs_le32_to_cpu(rec->closed_epoch) == closed_epoch &&
		      cfs_le64_to_cpu(rec->closed_digest) != cfs_store_digest(st);
}

void cfs_label_closing(struct cfs_store *st)
{
	st->sb.label.closed_epoch = cfs_cpu_to_le32((uint32_t)st->epoch);
	st->sb.label.closed_digest = cfs_cpu_to_le64(cfs_store_digest(st));
}

static uint64_t filter_bit(const struct cfs_oid *oid, uint64_t round)
{
	return cfs_hash_u64(cfs_hash_u64(cfs_le64_to_cpu(oid->owner) * FILTER_HASHES + round) ^
			    cfs_le64_to_cpu(oid->seq)) %
	       FILTER_BITS;
}

void cfs_oid_filter_add(struct cfs_oid_filter *filter, const struct cfs_oid *oid)
{
	for (unsigned round = 0; round < FILTER_HASHES; round++) {
		const uint64_t bit = filter_bit(oid, round);

		filter->bits[bit / 8] |= (uint8_t)(1u << bit % 8);
	}
}

bool cfs_oid_filter_has(const struct cfs_oid_filter *filter, const struct cfs_oid *oid)
{
	for (unsigned round = 0; round < FILTER_HASHES; round++) {
		const uint64_t bit = filter_bit(oid, round);

		if (!(filter->bits[bit / 8] >> bit % 8 & 1))
			return false;
	}
	return true;
}
