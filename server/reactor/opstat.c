/* SPDX-License-Identifier: MIT */
/* opstat.c - see opstat.h. */
#include "server/reactor/opstat.h"

#include "base/base.h"
#include "obs/latency.h"
#include "rpc/opname.h"

#include <jansson.h>
#include <pthread.h>
#include <stdlib.h>

#define OPS 128u
_Static_assert(CFS_OP_NODE_REPORT < OPS, "every opcode has its place");

struct cfs_server_opstat {
	pthread_mutex_t lock; /* only STATUS contends for it */
	struct cfs_bpf_op op[OPS];
};

struct cfs_server_opstat *cfs_server_opstat_new(void)
{
	struct cfs_server_opstat *stat = calloc(1, sizeof(*stat));

	if (stat)
		pthread_mutex_init(&stat->lock, NULL);
	return stat;
}

void cfs_server_opstat_free(struct cfs_server_opstat *stat)
{
	if (stat)
		pthread_mutex_destroy(&stat->lock);
	free(stat);
}

static struct cfs_op_start *place_of(struct cfs_op_starts *starts, const struct cfs_msg_hdr *h)
{
	return &starts->at[cfs_le64_to_cpu(h->tag) % CFS_ARRAY_SIZE(starts->at)];
}

void cfs_op_started(struct cfs_op_starts *starts, const struct cfs_msg_hdr *req, uint64_t now_ns)
{
	*place_of(starts, req) = (struct cfs_op_start){ cfs_le64_to_cpu(req->tag), now_ns | 1 };
}

void cfs_op_answered(struct cfs_server_opstat *stat, struct cfs_op_starts *starts,
		     const struct cfs_msg_hdr *reply, uint64_t now_ns)
{
	struct cfs_op_start *start = place_of(starts, reply);
	const uint16_t code = cfs_le16_to_cpu(reply->opcode);
	struct cfs_bpf_op *op;

	if (code >= OPS)
		return;
	op = &stat->op[code];
	pthread_mutex_lock(&stat->lock);
	op->count++;
	op->errors += reply->status != 0;
	if (start->start_ns && start->tag == cfs_le64_to_cpu(reply->tag)) {
		const uint64_t took = now_ns - (start->start_ns & ~1ull);

		start->start_ns = 0;
		op->total_ns += took;
		op->lat[cfs_bpf_lat_bucket(took)]++;
		op->max_ns = cfs_max(op->max_ns, took);
	}
	pthread_mutex_unlock(&stat->lock);
}

static void add_to(struct cfs_bpf_op *sum, struct cfs_server_opstat *stat, uint32_t code)
{
	const struct cfs_bpf_op *op = &stat->op[code];

	pthread_mutex_lock(&stat->lock);
	sum->count += op->count;
	sum->errors += op->errors;
	sum->total_ns += op->total_ns;
	sum->max_ns = cfs_max(sum->max_ns, op->max_ns);
	for (size_t i = 0; op->count && i < CFS_ARRAY_SIZE(op->lat); i++)
		sum->lat[i] += op->lat[i];
	pthread_mutex_unlock(&stat->lock);
}

json_t *cfs_server_opstat_json(struct cfs_server_opstat *const *stats, unsigned n)
{
	static const struct {
		const char *name;
		unsigned permille;
	} shown[] = { { "p50_us", 500 }, { "p90_us", 900 }, { "p99_us", 990 } };
	json_t *all = json_object();
	char buf[16];

	for (uint32_t code = 0; code < OPS; code++) {
		struct cfs_bpf_op sum = { 0 };
		json_t *o;

		for (unsigned i = 0; i < n; i++)
			add_to(&sum, stats[i], code);
		o = sum.count ? cfs_latency_json(&sum) : NULL;
		if (!o)
			continue;
		for (size_t k = 0; k < CFS_ARRAY_SIZE(shown); k++)
			json_object_set_new(o, shown[k].name,
					    json_real((double)cfs_latency_percentile_ns(
							      &sum, shown[k].permille) /
						      1000));
		json_object_set_new(all, cfs_op_name(code, buf), o);
	}
	return all;
}
