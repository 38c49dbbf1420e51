// SPDX-License-Identifier: MIT
/*
 * relabel.c - keeps a target's label up to date, on its home reactor. The label is rewritten even
 * if nothing has changed, which proves that an idle disk is still writable.
 */
#include "server/target/service_i.h"

#include "base/log.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#define TICK_NS (250 * CFS_NSEC_PER_MSEC)
#define REWRITE_NS (5 * CFS_NSEC_PER_SEC)
#define RETRY_NS CFS_NSEC_PER_SEC
#define INVENTORY_STABLE_NS (2 * CFS_NSEC_PER_SEC)
/* A working superblock says little about the rest, so an object's failure counts for this long. */
#define FAILURE_NS (30 * CFS_NSEC_PER_SEC)
#define FAILED_SEGMENTS_PART 16u /* of a target: with more of them, it stays failing */

static uint64_t now(const struct cfs_local_target *t)
{
	return cfs_clock_boot_ns(t->home->clock);
}

static void set_write_error(struct cfs_local_target *t, int err)
{
	if (err && !t->write_error)
		cfs_err("target %s cannot be written: %s", t->path, strerror(-err));
	else if (!err && t->write_error)
		cfs_info("target %s can be written again", t->path);
	t->write_error = err;
}

/* Other errors are about the request, or the space. */
static bool is_device_error(int err)
{
	return err && err != -ENOSPC && err != -EDQUOT && err != -EEXIST && err != -EBADMSG &&
	       err != -EFBIG && err != -EINVAL && err != -ENOMEM && err != -ESHUTDOWN;
}

static bool has_lost_segments(const struct cfs_local_target *t)
{
	struct cfs_store_stat stat;

	cfs_store_stat(t->store, &stat);
	return stat.segments_failed > stat.segments / FAILED_SEGMENTS_PART;
}

int cfs_target_wrote(struct cfs_local_target *t, int err)
{
	if (err == -ENOSPC && has_lost_segments(t)) /* one write can use up all that were free */
		err = -EIO;
	if (is_device_error(err)) {
		t->label.failing_until_ns = now(t) + FAILURE_NS;
		t->label.urgent |= !t->write_error;
		set_write_error(t, err);
	}
	return err == -ENOSPC && t->write_error ? -EIO : err;
}

/* Of a target in a regular file; otherwise 0. */
static uint64_t file_inode(const struct cfs_local_target *t)
{
	struct stat st;

	return !stat(t->path, &st) && S_ISREG(st.st_mode) ? st.st_ino : 0;
}

/* A suspect drive gets no data, so it needs these writes to show that it has recovered. */
static bool is_on_probation(const struct cfs_local_target *t)
{
	return atomic_load(&t->drive.shunned) && !(t->dev->info.flags & CFS_DEV_F_ZONED);
}

void cfs_target_label_written(void *target, int err)
{
	struct cfs_local_target *t = target;

	/* What is written to a deleted or replaced file is gone at the next start. */
	if (t->label.inode && file_inode(t) != t->label.inode)
		cfs_target_wrote(t, -ENOENT);
	t->label.failed = is_device_error(err);
	t->label.due_ns = now(t) + (err || is_on_probation(t) ? RETRY_NS : REWRITE_NS);
	if (!err)
		atomic_store(&t->drive.proved_ns, t->label.began_ns);
	if (t->label.failed)
		set_write_error(t, err);
	else if (!err && now(t) >= t->label.failing_until_ns && !has_lost_segments(t))
		set_write_error(t, 0);
}

/* The inventory may be older than the objects, so both have to stand still for a while. */
static void record_inventory(struct cfs_local_target *t, uint64_t inventory,
			     struct cfs_label *label)
{
	struct cfs_relabel *r = &t->label;
	const uint64_t digest = cfs_store_digest(t->store);

	if (inventory != r->inventory || digest != r->digest) {
		r->inventory = inventory;
		r->digest = digest;
		r->stable_ns = now(t) + INVENTORY_STABLE_NS;
	} else if (inventory && now(t) >= r->stable_ns) {
		label->inventory = inventory;
		label->inventory_digest = digest;
	}
}

/* True if the change must not wait for the next routine write. */
static bool update(struct cfs_local_target *t)
{
	const struct cfs_node_label want = cfs_service_label(t->service);
	const struct cfs_label old = cfs_store_label(t->store);
	struct cfs_label label = old;
	bool first_mark = false;

	if (want.role) {
		label.role = want.role;
		label.journal_target = want.journal_target;
	}
	if (want.mark.founded_ns) {
		first_mark = !t->label.marked;
		t->label.marked = true;
		label.mark = want.mark;
	}
	label.generation = t->label.generation = cfs_max(label.generation, want.generation);
	record_inventory(t, want.inventory, &label);
	label.corrupt = cfs_damage_filter(t);
	cfs_store_set_label(t->store, &label);
	return first_mark || label.role != old.role || label.generation != old.generation ||
	       label.inventory != old.inventory ||
	       memcmp(&label.corrupt, &old.corrupt, sizeof(old.corrupt)) != 0;
}

static void tick(struct cfs_timer *timer)
{
	struct cfs_local_target *t = cfs_container_of(timer, struct cfs_local_target, label.timer);
	struct cfs_relabel *r = &t->label;
	const uint64_t began_ns = r->began_ns;

	cfs_timer_set(t->home->clock, timer, now(t) + TICK_NS);
	cfs_damage_review(t);
	cfs_progress_tick(t);
	cfs_digests_follow(t, cfs_reactor_map(t->home));
	r->urgent |= update(t) || began_ns < atomic_load(&t->drive.wanted_ns);
	if ((!r->urgent && now(t) < r->due_ns) || t->dev->stat.gone ||
	    atomic_load(&t->drive.stalled))
		return;
	r->began_ns = now(t);
	if (cfs_store_write_label(t->store))
		r->urgent = false;
	else
		r->began_ns = began_ns;
}

void cfs_relabel_start(struct cfs_local_target *t)
{
	struct cfs_store_stat stat;

	cfs_store_stat(t->store, &stat);
	t->label.urgent |= stat.read_only; /* the failure marks the target as failing */
	t->label.due_ns = now(t) + REWRITE_NS;
	t->label.inode = file_inode(t);
	t->label.timer.fn = tick;
	tick(&t->label.timer);
}

void cfs_relabel_stop(struct cfs_local_target *t)
{
	if (t->label.timer.fn)
		update(t);
	cfs_timer_cancel(t->home->clock, &t->label.timer);
	t->label.timer.fn = NULL;
}
