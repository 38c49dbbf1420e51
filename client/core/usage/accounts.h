/* SPDX-License-Identifier: MIT */
/*
 * accounts.h - counts the load that each user and job of this client causes. Thread-safe.
 *
 * A thread works for one payer at a time, which its background jobs inherit. Work without a payer,
 * such as the return of leases, is not counted.
 */
#ifndef CFS_CLIENT_CORE_USAGE_ACCOUNTS_H
#define CFS_CLIENT_CORE_USAGE_ACCOUNTS_H

#include "client/core/usage/payer.h"

#include <claudefs/wire_usage.h>
#include <stddef.h>

/* The account that has been idle longest is reused. If none is idle, the caller is not named. */
#define CFS_ACCOUNTS_MAX 1024u

struct cfs_accounts;

/* @label: the job of all callers, or NULL. Return: NULL if out of memory. */
struct cfs_accounts *cfs_accounts_new(const char *label);
void cfs_accounts_free(struct cfs_accounts *all);

struct cfs_usage_caller {
	uint32_t tid; /* 0: it cannot be seen */
	uint32_t uid; /* CFS_USAGE_NO_USER: the thread's own */
};

/* Looks at the thread in /proc, at most once a second. */
struct cfs_payer cfs_accounts_identify(struct cfs_accounts *all, struct cfs_usage_caller caller);
/* The last result, without a look at /proc. If there is none, one call sets *ret_new. */
struct cfs_payer cfs_accounts_recall(struct cfs_accounts *all, struct cfs_usage_caller caller,
				     bool *ret_new);

/* CFS_USAGE_NO_USER if it is not known. */
uint32_t cfs_payer_uid(struct cfs_payer payer);
void cfs_payer_charge(struct cfs_payer payer, enum cfs_usage_kind kind, uint64_t count);

/* Moves the largest counts into @ret. Return: its length, or 0 if nothing was counted. */
size_t cfs_accounts_report(struct cfs_accounts *all, struct cfs_usage_report *ret);

#endif
