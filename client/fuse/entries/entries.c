// SPDX-License-Identifier: MIT
/* entries.c - see entries.h. All mutable state is atomic. */
#define FUSE_USE_VERSION FUSE_MAKE_VERSION(3, 18)
#include "client/fuse/entries/entries.h"

#include "base/hash.h"
#include "client/bpf/accel.h"
#include "client/core/client.h"
#include "client/fuse/kernel.h"
#include "client/fuse/entries/notify.h"

#include <errno.h>
#include <fuse3/fuse_lowlevel.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define DIR_TIMEOUT_MS 50u /* of entries for directories, without FUSE_EXPIRE_ONLY */
#define ROUNDING_MS 20u /* a timeout lasts up to two ticks longer; HZ is at least 100 */
#define SHORT_FOR_NS (600 * CFS_NSEC_PER_SEC)
#define POLL_US 2000u

static void sleep_until(const struct cfs_client *c, uint64_t until_ns)
{
	while (cfs_boot_ns() < until_ns && !__atomic_load_n(&c->stopping, __ATOMIC_ACQUIRE))
		usleep(POLL_US);
}

static bool can_expire(struct cfs_client *c)
{
	enum cfs_support *known = &c->kernel->entries.expire_only;

	if (__atomic_load_n(known, __ATOMIC_RELAXED) == CFS_SUPPORT_UNKNOWN) {
		/* No inode has number 0, so the probe takes no lock. */
		int rc = fuse_lowlevel_notify_expire_entry(c->kernel->se, 0, ".", 1);

		__atomic_store_n(known, rc == -ENOSYS ? CFS_SUPPORT_NO : CFS_SUPPORT_YES,
				 __ATOMIC_RELAXED);
	}
	return __atomic_load_n(known, __ATOMIC_RELAXED) == CFS_SUPPORT_YES;
}

static uint64_t *dir_until_ns(const struct cfs_client *c, uint64_t ino)
{
	return &c->kernel->entries.dir_until_ns[cfs_hash_u64(ino) % CFS_ENTRY_DIR_SLOTS];
}

void cfs_entry_limit(struct cfs_client *c, struct fuse_entry_param *e)
{
	const uint32_t max_ms = cfs_client_entry_max_ms(c);

	if (max_ms)
		e->entry_timeout = cfs_min(e->entry_timeout, max_ms / 1e3);
	if (e->entry_timeout > 0 && S_ISDIR(e->attr.st_mode) && !can_expire(c)) {
		e->entry_timeout = cfs_min(e->entry_timeout, DIR_TIMEOUT_MS / 1e3);
		cfs_lease_raise(dir_until_ns(c, e->ino),
				cfs_boot_ns() + DIR_TIMEOUT_MS * CFS_NSEC_PER_MSEC);
	}
}

uint64_t cfs_entries_shorten(struct cfs_client *c, uint64_t given_ns)
{
	const uint64_t lease_ns =
		__atomic_load_n(&c->lease_ms, __ATOMIC_RELAXED) * CFS_NSEC_PER_MSEC;
	uint64_t *long_until_ns = &c->kernel->entries.long_until_ns;
	const uint64_t now_ns = cfs_boot_ns();

	if (now_ns + lease_ns >= __atomic_load_n(&c->short_entries_ns, __ATOMIC_SEQ_CST))
		cfs_lease_raise(long_until_ns, now_ns + lease_ns);
	cfs_lease_raise(&c->short_entries_ns, now_ns + lease_ns + SHORT_FOR_NS);
	cfs_accel_deadline(c);
	return given_ns + (CFS_SHORT_ENTRY_MS + ROUNDING_MS) * CFS_NSEC_PER_MSEC;
}

bool cfs_entries_are_short(const struct cfs_client *c)
{
	return cfs_dcache_kernel_ns(c->dcache) >=
	       __atomic_load_n(&c->kernel->entries.long_until_ns, __ATOMIC_SEQ_CST);
}

static void drop(struct cfs_client *c, uint64_t dir, const char *name)
{
	cfs_notify_check("a name",
			 fuse_lowlevel_notify_inval_entry(c->kernel->se, cfs_node_of_ino(c, dir),
							  name, strlen(name)));
}

/* Returns false if the entry was left to time out within DIR_TIMEOUT_MS. */
static bool invalidate(struct cfs_client *c, const struct cfs_stale_entry *e)
{
	uint64_t until_ns;

	cfs_count(c, inval_entry);
	if (e->action == CFS_ENTRY_DROP || (!e->is_dir && !can_expire(c))) {
		drop(c, e->dir, e->name);
		return true;
	}
	if (can_expire(c)) {
		int rc = fuse_lowlevel_notify_expire_entry(
			c->kernel->se, cfs_node_of_ino(c, e->dir), e->name, strlen(e->name));

		cfs_notify_check("a name", rc);
		return true;
	}
	until_ns = __atomic_load_n(dir_until_ns(c, e->ino), __ATOMIC_SEQ_CST);
	return !cfs_dcache_kernel_keeps(c->dcache, until_ns);
}

static uint64_t dir_entries_end_ns(void)
{
	return cfs_boot_ns() + (DIR_TIMEOUT_MS + ROUNDING_MS) * CFS_NSEC_PER_MSEC;
}

/* NOLINTNEXTLINE(readability-non-const-parameter): the check does not know atomic builtins */
void cfs_entries_invalidate(struct cfs_client *c, struct cfs_list *stale, uint64_t *progress)
{
	struct cfs_list *pos, *tmp;
	uint64_t until_ns = 0;

	cfs_list_for_each_safe(pos, tmp, stale) {
		struct cfs_stale_entry *e = cfs_list_entry(pos, struct cfs_stale_entry, link);

		/* Here no expiry has waited for the lookup that moves it away from this name. */
		if (e->is_dir && e->action == CFS_ENTRY_DROP && !can_expire(c))
			sleep_until(c, dir_entries_end_ns());
		if (!__atomic_load_n(&c->stopping, __ATOMIC_ACQUIRE) &&
		    cfs_dcache_kernel_keeps(c->dcache, e->until_ns) && !invalidate(c, e))
			until_ns = dir_entries_end_ns();
		free(e);
		__atomic_add_fetch(progress, 1, __ATOMIC_RELAXED);
	}
	cfs_list_init(stale);
	sleep_until(c, until_ns);
}
