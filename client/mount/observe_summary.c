// SPDX-License-Identifier: MIT
/* observe_summary.c - see observe_summary.h. */
#include "client/mount/observe_summary.h"

#if CFS_HAVE_BPF

#include "base/base.h"
#include "client/bpf/bpf_maps.h"
#include "client/transport/opstat.h"
#include "obs/latency.h"

#include <bpf/bpf.h>
#include <bpf/libbpf.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

union row {
	struct cfs_bpf_hits hits;
	struct cfs_bpf_latency latency;
};

/* An update can reorder a hash map under a reader, so an unchanged row is left alone. */
static void put_row(int fd, uint32_t opcode, const void *row, size_t size)
{
	struct cfs_bpf_op_key key = { 0 };
	char unnamed[16];
	union row old;

	snprintf(key.op, sizeof(key.op), "%s", cfs_opstat_name(opcode, unnamed));
	if (bpf_map_lookup_elem(fd, &key, &old) || memcmp(&old, row, size) != 0)
		bpf_map_update_elem(fd, &key, row, BPF_ANY);
}

static void put_hits(int fd, uint32_t opcode, const struct cfs_bpf_stats *per_cpu, int n_cpus)
{
	struct cfs_bpf_hits row = { 0 };
	uint64_t total;

	for (int cpu = 0; cpu < n_cpus; cpu++) {
		row.hit += per_cpu[cpu].hit[opcode];
		row.miss += per_cpu[cpu].miss[opcode];
		row.stale += per_cpu[cpu].stale[opcode];
	}
	total = row.hit + row.miss + row.stale;
	if (!total)
		return;
	row.hit_percent = row.hit * 100 / total;
	put_row(fd, opcode, &row, sizeof(row));
}

static void update_hits(const struct cfs_bpf_maps *maps)
{
	const int n_cpus = libbpf_num_possible_cpus();
	const int fd = cfs_bpf_maps_fd(maps, CFS_BPF_HITS);
	const uint32_t zero = 0;
	struct cfs_bpf_stats *per_cpu;

	if (n_cpus <= 0)
		return;
	per_cpu = calloc((size_t)n_cpus, sizeof(*per_cpu));
	if (per_cpu && !bpf_map_lookup_elem(cfs_bpf_maps_fd(maps, CFS_BPF_STATS), &zero, per_cpu))
		for (uint32_t opcode = 0; opcode < CFS_BPF_OPS; opcode++)
			put_hits(fd, opcode, per_cpu, n_cpus);
	free(per_cpu);
}

static uint64_t to_us(uint64_t ns)
{
	return (ns + 999) / 1000;
}

static void put_latency(int fd, uint32_t opcode, const struct cfs_bpf_op *op)
{
	const struct cfs_bpf_latency row = {
		.count = op->count,
		.errors = op->errors,
		.mean_us = to_us(op->total_ns / op->count),
		.p50_us = to_us(cfs_latency_percentile_ns(op, 500)),
		.p90_us = to_us(cfs_latency_percentile_ns(op, 900)),
		.p99_us = to_us(cfs_latency_percentile_ns(op, 990)),
		.max_us = to_us(op->max_ns),
	};

	put_row(fd, opcode, &row, sizeof(row));
}

void cfs_observe_summarize(const struct cfs_bpf_maps *maps,
			   const struct cfs_bpf_op ops[CFS_BPF_OPS])
{
	const int fd = cfs_bpf_maps_fd(maps, CFS_BPF_LATENCY);

	update_hits(maps);
	for (uint32_t opcode = 0; opcode < CFS_BPF_OPS; opcode++)
		if (ops[opcode].count)
			put_latency(fd, opcode, &ops[opcode]);
}

#else

void cfs_observe_summarize(const struct cfs_bpf_maps *maps,
			   const struct cfs_bpf_op ops[CFS_BPF_OPS])
{
	(void)maps, (void)ops;
}

#endif
