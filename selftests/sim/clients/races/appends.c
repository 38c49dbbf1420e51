// SPDX-License-Identifier: MIT
/* appends.c - see contents.h. All mounts see each append once, whole, and in the same order. */
#include "selftests/sim/clients/races/contents.h"

unsigned appends_count_cells(const struct contents *contents, uint64_t ended_before_ns)
{
	unsigned n = 0;

	for (const struct edit *e = contents->newest; e->kind != EDIT_TRUNCATE; e = e->older)
		if (e->kind == EDIT_APPEND && e->end_ns <= ended_before_ns)
			n += e->refused;
	return n;
}

static const struct edit *find_append(const struct contents *contents, uint32_t stamp)
{
	for (const struct edit *e = contents->newest; e->kind != EDIT_TRUNCATE; e = e->older)
		if (e->kind == EDIT_APPEND && e->stamp == stamp)
			return e;
	return nullptr;
}

void appends_check_size(const struct contents *contents, const char *call, uint64_t begin_ns,
			uint64_t size)
{
	const unsigned end = (unsigned)(size / RACE_CELL_BYTES);

	if (end < appends_count_cells(contents, begin_ns))
		contents_fail(contents, call, begin_ns, "lacks an append", end);
	if (end > appends_count_cells(contents, NEVER))
		contents_fail(contents, call, begin_ns, "shows more than was appended", end);
}

static void check_order(const struct contents *contents, struct append_order *order,
			const struct sight *sight)
{
	uint64_t latest_begin_ns = 0;

	for (unsigned cell = 0; cell < sight->end;) {
		const struct edit *append = find_append(contents, sight->stamps[cell]);

		if (!append || !append->refused || append->end_ns < latest_begin_ns)
			contents_fail(contents, sight->call, sight->begin_ns,
				      append ? "shows a misplaced append" : "shows zeros", cell);
		latest_begin_ns = cfs_max(latest_begin_ns, append->begin_ns);
		for (unsigned before = 0; before < cell; before++)
			if (sight->stamps[before] == append->stamp)
				contents_fail(contents, sight->call, sight->begin_ns,
					      "shows an append twice", cell);
		for (const unsigned end = cell + append->refused; cell < end; cell++) {
			if (cell >= sight->end || sight->stamps[cell] != append->stamp ||
			    (order->stamps[cell] && order->stamps[cell] != append->stamp))
				contents_fail(contents, sight->call, sight->begin_ns,
					      "shows another append", cell);
			order->stamps[cell] = append->stamp;
		}
	}
}

/* The read covers the whole file. */
void appends_check_read(const struct contents *contents, struct append_order *order,
			const struct sight *sight)
{
	const uint64_t race_ns = cfs_min(contents_resize_race(contents, sight->begin_ns, false),
					 contents_stall_race(sight->begin_ns));

	if (race_ns == NEVER) {
		reach(SAW_EXACT_LOG);
		appends_check_size(contents, sight->call, sight->begin_ns,
				   (uint64_t)sight->end * RACE_CELL_BYTES);
		check_order(contents, order, sight);
	} else if (sight->at_eof &&
		   sight->end < appends_count_cells(contents, cfs_min(race_ns, sight->begin_ns))) {
		contents_fail(contents, sight->call, sight->begin_ns, "ends early", sight->end);
	}
}
