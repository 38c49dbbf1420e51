// SPDX-License-Identifier: MIT
/* fault.c - see fault.h. */
#include "selftests/drives/fault.h"

#include "base/base.h"
#include "base/hash.h"

#include <claudefs/disk.h>
#include <inttypes.h>
#include <stdio.h>

#define BURST_OPS 7u
#define HEADER_BYTES 128u /* about so much of a record's first block is in use */
#define ZONE_BYTES ((uint64_t)FAULT_ZONE_BLOCKS * CFS_DISK_BLOCK)
#define SECONDS_NS (5 * CFS_NSEC_PER_SEC)

bool fault_is_active(const struct fault *f)
{
	if (!f->begun || f->ended)
		return false;
	switch (f->shape->span) {
	case SPAN_ONCE:
		return !f->failed;
	case SPAN_BURST:
		return f->failed < BURST_OPS;
	case SPAN_SECONDS:
		return cfs_clock_boot_ns(f->clock) < f->begun_ns + SECONDS_NS;
	default:
		return true;
	}
}

bool fault_touches(const struct fault *f, uint64_t offset, uint64_t len)
{
	const uint64_t bad_bytes = (uint64_t)f->shape->blocks * CFS_DISK_BLOCK;

	if (!fault_is_active(f))
		return false;
	return !bad_bytes || (len && offset < f->offset + bad_bytes && f->offset < offset + len);
}

void fault_renew(const struct fault *f)
{
	if (f->shape->zone && f->begun)
		cfs_crashdev_zone_fail(f->cd, (uint32_t)(f->offset / ZONE_BYTES), f->shape->zone);
}

static void begin(struct fault *f, const struct cfs_crashdev_op *op)
{
	const uint64_t last = op->len ? (op->len - 1) / CFS_DISK_BLOCK : 0;
	const uint64_t blocks[PLACES] = { 0, 1, (last + 1) / 2, last };

	f->begun = true;
	f->begun_ns = cfs_clock_boot_ns(f->clock);
	f->offset = (op->offset / CFS_DISK_BLOCK + blocks[f->place]) * CFS_DISK_BLOCK;
	if (!f->shape->zone)
		return;
	f->offset -= f->offset % ZONE_BYTES;
	f->failed++;
}

static void trace(const struct fault *f, const struct cfs_crashdev_op *op, bool fails)
{
	static const char *const names[CFS_CRASHDEV_REPORT + 1] = {
		"read",	  "write", "flush",  "reserve", "room",	 "discard",
		"append", "reset", "finish", "open",	"close", "report",
	};

	printf("# %" PRIu32 ": %s %" PRIu64 "+%" PRIu64 "%s\n", f->ops, names[op->op], op->offset,
	       op->len, fails ? " FAILS" : "");
}

/* A bad block always has the same wrong bit. Otherwise each read has another one. */
static struct cfs_crashdev_verdict misread(const struct fault *f, const struct cfs_crashdev_op *op)
{
	const bool fixed = f->shape->blocks;
	const uint64_t luck = cfs_hash_u64(f->luck + (fixed ? 0 : f->ops));
	const uint64_t len = fixed ? CFS_DISK_BLOCK : op->len;
	const uint64_t at = (luck >> 8) % (luck >> 3 & 3 ? len : HEADER_BYTES);

	return (struct cfs_crashdev_verdict){ .wrong_bits = (uint8_t)(1U << (luck & 7)),
					      .wrong_offset =
						      (fixed ? f->offset : op->offset) + at };
}

static enum harm harm_of(const struct fault_shape *shape, bool reads)
{
	if (reads)
		return shape->silent ? HARM_WRONG_BIT : HARM_READ_ERROR;
	return shape->applied ? HARM_LOST_COMPLETION : HARM_WRITE_ERROR;
}

static bool applies_to(const struct fault_shape *shape, const struct cfs_crashdev_op *op,
		       bool reads)
{
	if (reads)
		return shape->reads && (!shape->silent || op->len);
	if (op->op == CFS_DEV_RESERVE && shape->blocks) /* it touches no block of the file */
		return false;
	return shape->changes && (!shape->only_overtaken || op->overtaken);
}

struct cfs_crashdev_verdict fault_judge(void *arg, const struct cfs_crashdev_op *op)
{
	const bool reads = op->op == CFS_DEV_READ || op->op == CFS_CRASHDEV_REPORT;
	struct fault *f = arg;
	bool fails;

	if (f->ops == f->first_op)
		begin(f, op);
	fault_renew(f);
	fails = applies_to(f->shape, op, reads) && fault_touches(f, op->offset, op->len);
	if (f->trace)
		trace(f, op, fails);
	f->ops++;
	f->blocking += op->blocking;
	f->failed += fails;
	f->failed_reads += fails && reads;
	f->hits[harm_of(f->shape, reads)][f->activity] += fails;
	if (fails && f->shape->silent)
		return misread(f, op);
	return (struct cfs_crashdev_verdict){ .err = fails ? f->err : 0,
					      .applied = f->shape->applied };
}
