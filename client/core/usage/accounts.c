// SPDX-License-Identifier: MIT
/* accounts.c - see accounts.h. Known callers and all charges take no lock. */
#include "client/core/usage/accounts.h"

#include "base/boottime.h"
#include "base/htable.h"
#include "client/core/usage/job_name.h"

#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define CALLERS 8192u

struct cfs_load_account {
	uint64_t counts[CFS_USAGE_KINDS]; /* atomic: not reported yet */
	uint32_t uid; /* atomic */
	uint16_t generation; /* atomic: counts its reuses */
	uint16_t index;
	struct cfs_accounts *all;
	struct cfs_hnode node;
	uint64_t used_ns;
	char job[CFS_USAGE_JOB_BYTES];
};

union known_caller {
	struct {
		uint64_t tid : 22, index : 10, generation : 16, second : 15, valid : 1;
	};
	uint64_t word;
};

struct cfs_accounts {
	pthread_mutex_t lock;
	struct cfs_htable table;
	uint32_t count;
	uint64_t reported_ns;
	uint64_t carried[CFS_USAGE_KINDS]; /* left in the accounts by the last report */
	char label[CFS_USAGE_JOB_BYTES];
	struct cfs_load_account *items[CFS_ACCOUNTS_MAX]; /* the first has no user and no job */
	uint64_t callers[CALLERS]; /* atomic: union known_caller */
};

static _Thread_local struct cfs_payer current;

struct cfs_payer cfs_payer_current(void)
{
	return current;
}

struct cfs_payer cfs_payer_set(struct cfs_payer payer)
{
	const struct cfs_payer previous = current;

	current = payer;
	return previous;
}

static bool is_reused(struct cfs_payer payer)
{
	return __atomic_load_n(&payer.account->generation, __ATOMIC_RELAXED) != payer.generation;
}

uint32_t cfs_payer_uid(struct cfs_payer payer)
{
	if (!payer.account || is_reused(payer))
		return CFS_USAGE_NO_USER;
	return __atomic_load_n(&payer.account->uid, __ATOMIC_RELAXED);
}

void cfs_payer_charge(struct cfs_payer payer, enum cfs_usage_kind kind, uint64_t count)
{
	if (!payer.account)
		return;
	if (is_reused(payer))
		payer.account = payer.account->all->items[0];
	__atomic_add_fetch(&payer.account->counts[kind], count, __ATOMIC_RELAXED);
}

/* ---- accounts ---- */

static double weight_of(const struct cfs_load_account *a)
{
	double weight = 0;

	for (enum cfs_usage_kind kind = 0; kind < CFS_USAGE_KINDS; kind++)
		weight += cfs_usage_weight(kind, (double)__atomic_load_n(&a->counts[kind],
									 __ATOMIC_RELAXED));
	return weight;
}

static struct cfs_load_account *take_unused(struct cfs_accounts *all)
{
	struct cfs_load_account *a = all->count < CFS_ACCOUNTS_MAX ? calloc(1, sizeof(*a)) : NULL;

	if (a) {
		a->all = all;
		a->index = (uint16_t)all->count;
		all->items[all->count++] = a;
		return a;
	}
	for (uint32_t i = 1; i < all->count; i++)
		if ((!a || all->items[i]->used_ns < a->used_ns) && weight_of(all->items[i]) <= 0)
			a = all->items[i];
	if (a) {
		cfs_htable_del(&all->table, &a->node);
		__atomic_add_fetch(&a->generation, 1, __ATOMIC_RELAXED);
	}
	return a;
}

/* With the lock held. */
static struct cfs_load_account *open_account(struct cfs_accounts *all, uint32_t uid,
					     const char *job)
{
	const uint64_t key = cfs_hash64(job, strlen(job), uid);
	struct cfs_load_account *a;

	cfs_htable_for_key(a, &all->table, key, node)
		if (a->uid == uid && !strcmp(a->job, job))
			return a;
	a = take_unused(all);
	if (!a)
		return all->items[0];
	__atomic_store_n(&a->uid, uid, __ATOMIC_RELAXED);
	snprintf(a->job, sizeof(a->job), "%s", job);
	cfs_htable_add(&all->table, &a->node, key);
	return a;
}

struct cfs_accounts *cfs_accounts_new(const char *label)
{
	struct cfs_accounts *all = calloc(1, sizeof(*all));

	if (!all || !open_account(all, CFS_USAGE_NO_USER, "")) {
		free(all);
		return NULL;
	}
	pthread_mutex_init(&all->lock, NULL);
	snprintf(all->label, sizeof(all->label), "%s", label ? label : "");
	for (size_t end = strlen(all->label); label && end && cfs_utf8_is_continuation(label[end]);)
		all->label[--end] = 0;
	all->reported_ns = cfs_boot_ns();
	return all;
}

void cfs_accounts_free(struct cfs_accounts *all)
{
	if (!all)
		return;
	for (uint32_t i = 0; i < all->count; i++)
		free(all->items[i]);
	cfs_htable_free(&all->table);
	pthread_mutex_destroy(&all->lock);
	free(all);
}

/* ---- callers ---- */

static uint64_t *slot_of(struct cfs_accounts *all, struct cfs_usage_caller caller)
{
	return &all->callers[(caller.tid + cfs_hash_u64(caller.uid)) % CALLERS];
}

static uint16_t second_at(uint64_t ns)
{
	return ns / CFS_NSEC_PER_SEC & INT16_MAX;
}

/* Returns nobody if the caller is not known. */
static struct cfs_payer look_up(struct cfs_accounts *all, struct cfs_usage_caller caller,
				uint16_t *ret_second)
{
	const union known_caller known = { .word = __atomic_load_n(slot_of(all, caller),
								   __ATOMIC_ACQUIRE) };
	const struct cfs_payer payer = { all->items[known.index], known.generation };
	const bool same_user = caller.uid == CFS_USAGE_NO_USER || !known.index ||
			       caller.uid == __atomic_load_n(&payer.account->uid, __ATOMIC_RELAXED);

	*ret_second = known.second;
	if (!known.valid || known.tid != caller.tid || !same_user || is_reused(payer))
		return (struct cfs_payer){ 0 };
	return payer;
}

static struct cfs_payer remember(struct cfs_accounts *all, struct cfs_usage_caller caller,
				 uint32_t uid, const char *job, uint64_t seen_ns)
{
	union known_caller known = { .tid = caller.tid, .second = second_at(seen_ns), .valid = 1 };
	struct cfs_load_account *a;

	pthread_mutex_lock(&all->lock);
	a = open_account(all, uid, job);
	a->used_ns = cfs_boot_ns();
	known.index = a->index;
	known.generation = a->generation;
	pthread_mutex_unlock(&all->lock);
	__atomic_store_n(slot_of(all, caller), known.word, __ATOMIC_RELEASE);
	return (struct cfs_payer){ a, known.generation };
}

static uint32_t user_of(struct cfs_usage_caller caller)
{
	char path[32];
	struct stat st;

	if (caller.uid != CFS_USAGE_NO_USER || !caller.tid)
		return caller.uid;
	snprintf(path, sizeof(path), "/proc/%u", caller.tid);
	return stat(path, &st) ? CFS_USAGE_NO_USER : st.st_uid;
}

struct cfs_payer cfs_accounts_identify(struct cfs_accounts *all, struct cfs_usage_caller caller)
{
	const uint64_t now_ns = cfs_boot_ns();
	char job[CFS_USAGE_JOB_BYTES];
	uint16_t second;
	const struct cfs_payer payer = look_up(all, caller, &second);

	if (payer.account && second == second_at(now_ns))
		return payer;
	memcpy(job, all->label, sizeof(job));
	if (!job[0] && caller.tid)
		cfs_job_name_of(caller.tid, job);
	return remember(all, caller, user_of(caller), job, now_ns);
}

struct cfs_payer cfs_accounts_recall(struct cfs_accounts *all, struct cfs_usage_caller caller,
				     bool *ret_new)
{
	uint16_t second;
	const struct cfs_payer payer = look_up(all, caller, &second);

	*ret_new = !payer.account;
	if (payer.account)
		return payer;
	return remember(all, caller, caller.uid, all->label, cfs_boot_ns() - CFS_NSEC_PER_SEC);
}

/* ---- reports ---- */

static struct cfs_load_account *find_largest(const struct cfs_accounts *all, const bool *taken)
{
	struct cfs_load_account *largest = NULL;
	double most = 0;

	for (uint32_t i = 0; i < all->count; i++) {
		const double weight = taken[i] ? 0 : weight_of(all->items[i]);

		if (weight > most) {
			most = weight;
			largest = all->items[i];
		}
	}
	return largest;
}

static void take_row(struct cfs_load_account *a, struct cfs_usage_row *row)
{
	*row = (struct cfs_usage_row){ .uid = cfs_cpu_to_le32(a->uid) };
	memcpy(row->job, a->job, strlen(a->job));
	for (enum cfs_usage_kind kind = 0; kind < CFS_USAGE_KINDS; kind++)
		row->counts[kind] =
			cfs_cpu_to_le64(__atomic_exchange_n(&a->counts[kind], 0, __ATOMIC_RELAXED));
}

static void sum_interval(struct cfs_accounts *all, struct cfs_usage_report *report)
{
	for (enum cfs_usage_kind kind = 0; kind < CFS_USAGE_KINDS; kind++) {
		uint64_t sent = 0, left = 0;

		for (uint32_t i = 0; i < cfs_le32_to_cpu(report->n_rows); i++)
			sent += cfs_le64_to_cpu(report->rows[i].counts[kind]);
		for (uint32_t i = 0; i < all->count; i++)
			left += __atomic_load_n(&all->items[i]->counts[kind], __ATOMIC_RELAXED);
		report->counts[kind] = cfs_cpu_to_le64(sent + left - all->carried[kind]);
		all->carried[kind] = left;
	}
}

size_t cfs_accounts_report(struct cfs_accounts *all, struct cfs_usage_report *ret)
{
	const uint64_t now_ns = cfs_boot_ns();
	bool taken[CFS_ACCOUNTS_MAX] = { false };
	struct cfs_load_account *a;
	uint32_t n_rows = 0;

	pthread_mutex_lock(&all->lock);
	while (n_rows < CFS_USAGE_ROWS_MAX && (a = find_largest(all, taken))) {
		take_row(a, &ret->rows[n_rows++]);
		taken[a->index] = true;
		a->used_ns = now_ns;
	}
	ret->n_rows = cfs_cpu_to_le32(n_rows);
	ret->interval_ms =
		cfs_cpu_to_le32((uint32_t)((now_ns - all->reported_ns) / CFS_NSEC_PER_MSEC));
	all->reported_ns = now_ns;
	if (n_rows)
		sum_interval(all, ret);
	pthread_mutex_unlock(&all->lock);
	return n_rows ? CFS_USAGE_REPORT_BYTES(n_rows) : 0;
}
