/* SPDX-License-Identifier: MIT */
/* damage.h - wrong bits on links and from drives, refused objects, and deleted cache files. */
#ifndef CFS_CLIENTSIM_DAMAGE_H
#define CFS_CLIENTSIM_DAMAGE_H

#include "selftests/sim/clients/calls.h"

/* The faults. Only the first concerns just @mount. */
void damage_inject_noise(struct mount *mount);
void damage_inject_misreads(struct mount *mount);
void damage_inject_refusals(struct mount *mount);
void damage_inject_long_refusals(struct mount *mount);
/* Deletes some cache files of @mount. */
void damage_inject_cache_loss(struct mount *mount);

/* Each of these may do its damage now. @bytes are the whole message that starts with @hdr. */
void damage_message(struct mount *mount, enum direction direction, const struct cfs_msg_hdr *hdr,
		    uint8_t *bytes);
cfs_sim_read_tap_fn damage_misread;
struct cfs_store;
bool damage_refuses_object(struct cfs_store *store);

/* How many reads of file data have had a wrong bit. */
uint64_t damage_wrong_reads(void);
/* Whether the latest call of @p may fail with EIO. Damage never excuses wrong data. */
bool damage_explains(const struct process *p);

#endif
