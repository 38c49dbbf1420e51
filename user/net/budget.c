// SPDX-License-Identifier: MIT
/* budget.c - see budget.h. */
#include "net/budget.h"

#include <stdatomic.h>
#include <sys/resource.h>

#include "base/base.h"
#include "base/boottime.h"
#include "base/machine.h"

#define CONN_BYTES (64u << 10) /* twice what an idle one takes with TLS, including its socket */
#define OTHER_DESCRIPTORS 2048u /* half for strangers (tcp_admit.c), half for files */
#define LIMIT_MAX (1u << 24)
#define REFUSAL_NS (10 * CFS_NSEC_PER_SEC)

static _Atomic int32_t n_open;
static _Atomic uint32_t limit, descriptors_each = 1;
static _Atomic uint64_t memory_bytes, refusing_until_ns;

uint32_t cfs_conn_limit_for(struct cfs_conn_resources resources)
{
	const uint64_t others = cfs_min(resources.descriptors / 2, (uint64_t)OTHER_DESCRIPTORS);
	const uint64_t by_descriptors =
		(resources.descriptors - others) / resources.descriptors_each;
	const uint64_t fit = cfs_min(by_descriptors, resources.memory_bytes / CONN_BYTES);

	return (uint32_t)cfs_min(fit, (uint64_t)LIMIT_MAX);
}

void cfs_conn_budget_refresh(void)
{
	struct rlimit files;
	uint32_t fit;

	if (!memory_bytes)
		memory_bytes = cfs_machine_memory();
	if (getrlimit(RLIMIT_NOFILE, &files))
		return;
	fit = cfs_conn_limit_for(
		(struct cfs_conn_resources){ files.rlim_cur, memory_bytes, descriptors_each });
	if (atomic_exchange(&limit, fit) < fit)
		refusing_until_ns = 0;
}

void cfs_conn_budget_expect_descriptors(unsigned each)
{
	descriptors_each = each;
	cfs_conn_budget_refresh();
}

void cfs_conn_budget_count(int change)
{
	n_open += change;
}

static uint32_t limit_of(enum cfs_conn_class rank)
{
	return limit * (uint32_t)rank / CFS_CLASS_PEER;
}

int64_t cfs_conn_budget_left(enum cfs_conn_class rank)
{
	return (int64_t)limit_of(rank) - n_open;
}

void cfs_conn_budget_note_refusal(void)
{
	refusing_until_ns = cfs_boot_ns() + REFUSAL_NS;
}

bool cfs_conn_budget_admits(enum cfs_conn_class rank)
{
	if (cfs_conn_budget_left(rank) >= 0)
		return true;
	if (rank != CFS_CLASS_SPARE)
		cfs_conn_budget_note_refusal();
	return false;
}

struct cfs_conn_budget cfs_conn_budget(void)
{
	if (!limit)
		return (struct cfs_conn_budget){ 0 };
	return (struct cfs_conn_budget){
		.open = (uint32_t)n_open,
		.limit = limit,
		.mount_limit = limit_of(CFS_CLASS_MOUNT),
		.refusing = cfs_conn_budget_left(CFS_CLASS_MOUNT) <= 0 ||
			    cfs_boot_ns() < refusing_until_ns,
		.memory_bound = limit == memory_bytes / CONN_BYTES,
	};
}
