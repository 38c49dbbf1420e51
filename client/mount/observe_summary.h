/* SPDX-License-Identifier: MIT */
/*
 * observe_summary.h - the maps `hits` and `latency`: a mount's counters, summed over CPUs and
 * labelled for `bpftool map dump`. The client copies them there, so that requests pay nothing.
 */
#ifndef CFS_CLIENT_OBSERVE_SUMMARY_H
#define CFS_CLIENT_OBSERVE_SUMMARY_H

#include "claudefs/bpf_shared.h"

struct cfs_bpf_maps;

/* Updates the rows that changed. @ops has the client's view of requests, by opcode. */
void cfs_observe_summarize(const struct cfs_bpf_maps *maps,
			   const struct cfs_bpf_op ops[CFS_BPF_OPS]);

#endif
