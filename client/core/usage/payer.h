/* SPDX-License-Identifier: MIT */
/* payer.h - the user and job that work is charged to; see accounts.h. */
#ifndef CFS_CLIENT_CORE_USAGE_PAYER_H
#define CFS_CLIENT_CORE_USAGE_PAYER_H

#include <stdbool.h>
#include <stdint.h>

/* It may be copied, and kept for as long as its client exists. Zeros mean nobody. */
struct cfs_payer {
	struct cfs_load_account *account;
	uint16_t generation;
};

/* The payer of the calling thread. Setting it returns the previous one. */
struct cfs_payer cfs_payer_current(void);
struct cfs_payer cfs_payer_set(struct cfs_payer payer);

#endif
