// SPDX-License-Identifier: MIT
/* read_streams.c - see read_streams.h. */
#include "client/data/read/read_streams.h"

#include "base/limit.h"

#include <stdlib.h>

CFS_LIMIT(
	BLOCK_SHIFT, 16u,
	12); /* A run from the start of a file is probably a read of all of it, and gains speed faster. */
#define HEAD_RUN_BYTES (3u << BLOCK_SHIFT)
#define HEAD_RAMP 4u
/* Elsewhere, one long read(2) or the faults of one mapped sample must not start a stream. */
#define RUN_BYTES (8u << BLOCK_SHIFT)
#define RUN_READS 4u
#define RAMP_UNIT (4u << BLOCK_SHIFT)
/* Until then, a scan in small reads gets the rest of a block. */
#define BLOCK_BYTES (1u << BLOCK_SHIFT)
#define SCAN_READS 3u
#define KERNEL_FIRST_BYTES (16u << 10) /* its first window, for a small read at offset 0 */
#define REORDER_READS 8u /* by which concurrent reads may overtake each other */

#define RECORD_BYTES_MAX (4 * CFS_MIB) /* a longer one is better served as a sequential stream */
#define RECORD_COST_MIN (64u << 10) /* of the window, which thus also bounds the requests */
#define RECORDS_SEEN 3u /* before the one that reveals a stride */
#define RECORDS_SKIPPED_MAX 1u /* because the kernel has them */
#define STRIDE_MAX (1ll << 40) /* so that positions cannot overflow */

#define WINDOW_GAIN 3u /* times the bandwidth-delay product; above 1, so that the rate can grow */
/* A stream that starts on a congested link overrates the latency. This keeps queues below 1 s. */
#define LATENCY_MAX_NS 300000000ull

static uint64_t length(struct cfs_range r)
{
	return r.end - r.off;
}

static bool is_near(const struct cfs_streams *all, int64_t a, int64_t b)
{
	return (a > b ? (uint64_t)a - (uint64_t)b : (uint64_t)b - (uint64_t)a) <= all->page_bytes;
}

static int64_t distance(uint64_t from, uint64_t to)
{
	return (int64_t)(to - from);
}

static uint64_t record_cost(const struct cfs_stream *s)
{
	return cfs_max(s->record_bytes, (uint64_t)RECORD_COST_MIN);
}

static void begin_run(struct cfs_stream *s, struct cfs_range read)
{
	s->run = read;
	s->run_bytes = length(read);
	s->run_reads = 1;
}

static void restart(struct cfs_stream *s, struct cfs_range read)
{
	*s = (struct cfs_stream){ .replaced = s->replaced || s->issued,
				  .window_bytes = CFS_STREAM_WINDOW_MIN };
	begin_run(s, read);
}

/* ---- runs ---- */

/* A gap is taken for reads that are still to come, while three quarters of the run were read. */
static bool continues_run(const struct cfs_stream *s, struct cfs_range read)
{
	const uint64_t slack = REORDER_READS * length(read);

	if (read.off <= s->run.end)
		return read.off > s->run.off && s->run.end - read.off <= 2 * slack;
	return read.off - s->run.end <= slack &&
	       (s->run_bytes + length(read)) / 3 >= (read.end - s->run.off) / 4;
}

static void extend_run(struct cfs_stream *s, struct cfs_range read)
{
	if (s->stride && read.end - s->run.off > 2 * s->record_bytes + RUN_BYTES) {
		restart(s, (struct cfs_range){ s->run.off, cfs_max(s->run.end, read.end) });
		s->run_reads = RUN_READS;
		return;
	}
	s->run_reads += read.end > s->run.end;
	s->run.end = cfs_max(s->run.end, read.end);
	s->run_bytes = cfs_min(s->run_bytes + length(read), length(s->run));
	if (!s->stride)
		s->sample_bytes += length(read);
}

/* ---- strides ---- */

static bool next_record(const struct cfs_streams *all, struct cfs_stream *s, struct cfs_range read)
{
	const int64_t step = distance(s->run.off, read.off);

	for (int64_t n = 1; n <= 1 + RECORDS_SKIPPED_MAX; n++) {
		if (!step || (step < 0) != (s->stride < 0) || !is_near(all, step, n * s->stride))
			continue;
		s->uneven |= step != n * s->stride;
		s->record += (uint64_t)n;
		s->stride = distance(s->first_off, read.off) / (int64_t)s->record;
		s->record_bytes = cfs_min(length(s->run), RECORD_BYTES_MAX);
		s->sample_bytes += record_cost(s);
		begin_run(s, read);
		return true;
	}
	return false;
}

/* An older run that starts @stride before @later. */
static const struct cfs_stream *predecessor(const struct cfs_streams *all,
					    const struct cfs_stream *later, int64_t stride)
{
	for (const struct cfs_stream *s = all->slots; s < all->slots + CFS_STREAMS_MAX; s++)
		if (is_near(all, distance(s->run.off, later->run.off), stride) && s->used &&
		    s->used < later->used && !s->stride && s->run.off != later->run.off)
			return s;
	return NULL;
}

/* Turns the run before @read into a strided stream, if two more lie at the same distance. */
static struct cfs_stream *find_stride(struct cfs_streams *all, struct cfs_range read)
{
	for (struct cfs_stream *s = all->slots; s < all->slots + CFS_STREAMS_MAX; s++) {
		const int64_t stride = distance(s->run.off, read.off);
		const uint64_t record_bytes = length(s->run);
		const struct cfs_stream *first = s;
		uint64_t first_off;

		if (!s->used || s->stride || !stride || llabs(stride) > STRIDE_MAX ||
		    record_bytes > RECORD_BYTES_MAX)
			continue;
		for (unsigned i = 1; first && i < RECORDS_SEEN; i++)
			first = predecessor(all, first, stride);
		if (!first || llabs(distance(first->run.off, read.off)) < RECORDS_SEEN)
			continue;
		first_off = first->run.off;
		restart(s, read);
		s->first_off = first_off;
		s->record = RECORDS_SEEN;
		s->record_bytes = record_bytes;
		s->stride = distance(first_off, read.off) / RECORDS_SEEN;
		s->uneven = s->stride != stride;
		return s;
	}
	return NULL;
}

static struct cfs_stream *assign(struct cfs_streams *all, struct cfs_range read)
{
	struct cfs_stream *oldest = all->slots, *run = NULL, *s;

	for (s = all->slots; s < all->slots + CFS_STREAMS_MAX; s++) {
		if (s->stride && next_record(all, s, read))
			return s;
		if (s->used && continues_run(s, read) && (!run || s->used > run->used))
			run = s;
		if (s->used < oldest->used)
			oldest = s;
	}
	if (run) {
		extend_run(run, read);
		return run;
	}
	s = find_stride(all, read);
	if (s)
		return s;
	restart(oldest, read);
	return oldest;
}

struct cfs_stream *cfs_streams_note(struct cfs_streams *all, uint64_t off, uint64_t end)
{
	struct cfs_stream *s = assign(all, (struct cfs_range){ off, end });

	s->used = ++all->n_reads;
	return s;
}

bool cfs_stream_is_scan(const struct cfs_stream *s)
{
	if (s->stride)
		return (uint64_t)llabs(s->stride) <= s->record_bytes;
	return s->run_reads >= SCAN_READS || (!s->run.off && s->run.end >= KERNEL_FIRST_BYTES);
}

/* ---- the window ---- */

/*
 * While the window limits the rate, the product is the window, which then grows by the gain. Once
 * the link, the drives or the reader limit it, the least latency leaves out the time in queues.
 */
void cfs_stream_measure(struct cfs_stream *s, uint64_t now_ns, uint64_t latency_ns)
{
	const uint64_t elapsed_ns = now_ns - s->sample_ns;

	latency_ns = cfs_min(latency_ns, LATENCY_MAX_NS);
	if (latency_ns && s->sample_ns) {
		double target;

		if (elapsed_ns < latency_ns || s->sample_bytes < CFS_STREAM_WINDOW_MIN / 2)
			return;
		target = (double)(WINDOW_GAIN * s->sample_bytes) * (double)latency_ns /
			 (double)elapsed_ns;
		s->window_bytes = cfs_max((uint64_t)target, s->window_bytes / 8 * 7);
		s->window_bytes = cfs_max(s->window_bytes, CFS_STREAM_WINDOW_MIN);
		s->window_bytes = cfs_min(s->window_bytes, CFS_STREAM_WINDOW_MAX);
	}
	s->sample_ns = now_ns;
	s->sample_bytes = 0;
}

/* The lead is bounded by what was read so far, and so is the waste if the stream ends. */
static uint64_t sequential_goal(const struct cfs_stream *s)
{
	const uint64_t run = length(s->run);
	uint64_t lead;

	if (s->run.off <= HEAD_RUN_BYTES && run >= HEAD_RUN_BYTES && s->run_reads > 1)
		lead = HEAD_RAMP * cfs_min(run, s->window_bytes);
	else if (run >= RUN_BYTES && s->run_reads >= RUN_READS)
		lead = run / 2;
	else if (cfs_stream_is_scan(s) && run < s->run_reads * BLOCK_BYTES)
		return cfs_align_up(s->run.end + 1, BLOCK_BYTES);
	else
		return 0;
	lead = cfs_min(lead, s->window_bytes);
	return cfs_align_down(s->run.end + lead, lead >= CFS_MIB ? CFS_MIB : RAMP_UNIT);
}

/* Records are fetched in groups, once a quarter of the lead has been read. */
static uint64_t strided_goal(const struct cfs_stream *s)
{
	const uint64_t lead = cfs_min(2 * (s->record - RECORDS_SEEN),
				      cfs_max(s->window_bytes / record_cost(s), 2ull));

	return s->record + lead >= s->issued + lead / 4 ? s->record + lead : 0;
}

bool cfs_stream_due(const struct cfs_stream *s, uint64_t *ret_from, uint64_t *ret_to)
{
	const uint64_t from = cfs_max(s->issued, s->stride ? s->record : s->run.end);
	const uint64_t to = s->stride ? strided_goal(s) : sequential_goal(s);

	if (to <= from)
		return false;
	*ret_from = from;
	*ret_to = to;
	return true;
}

/* A read that comes too early for its run starts a short one of its own. */
static struct cfs_range first_early_run(const struct cfs_streams *all, struct cfs_range range)
{
	struct cfs_range first = { range.end, range.end };

	for (const struct cfs_stream *s = all->slots; s < all->slots + CFS_STREAMS_MAX; s++)
		if (s->used != all->n_reads && s->used + REORDER_READS >= all->n_reads &&
		    s->run_reads <= REORDER_READS && s->run.end > range.off &&
		    s->run.off < first.off)
			first = s->run;
	return first;
}

struct cfs_range cfs_streams_unread(const struct cfs_streams *all, struct cfs_range range)
{
	while (range.off < range.end) {
		const struct cfs_range early = first_early_run(all, range);

		if (early.off > range.off)
			return (struct cfs_range){ range.off, early.off };
		range.off = early.end;
	}
	return (struct cfs_range){ range.end, range.end };
}

uint64_t cfs_stream_passed(const struct cfs_stream *s)
{
	return s->stride ? s->record - 1 : s->run.end - cfs_min(s->run.end, CFS_STREAM_WINDOW_MIN);
}

struct cfs_range cfs_stream_record(const struct cfs_streams *all, const struct cfs_stream *s,
				   uint64_t record)
{
	const int64_t margin = s->uneven ? 2 * (int64_t)all->page_bytes : 0;
	const int64_t step = (int64_t)(record - s->record) * s->stride;
	int64_t off, end;

	if (__builtin_add_overflow((int64_t)s->run.off, step - margin, &off) ||
	    __builtin_add_overflow(off, (int64_t)s->record_bytes + 2 * margin, &end) || end <= 0)
		return (struct cfs_range){ 0, 0 };
	off = cfs_max(off, (int64_t)0);
	if (!s->uneven)
		return (struct cfs_range){ (uint64_t)off, (uint64_t)end };
	return (struct cfs_range){ cfs_align_down((uint64_t)off, all->page_bytes),
				   cfs_align_up((uint64_t)end, all->page_bytes) };
}
