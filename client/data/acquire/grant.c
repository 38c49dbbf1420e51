// SPDX-License-Identifier: MIT
/* grant.c - changes of the lease that need no request. See acquire.h. */
#include "client/cache/open_table.h"
#include "client/data/acquire/acquire.h"

#define LATE_MS 5u /* a grant and its own recall come on two connections */
#define GRANT_DOUBLINGS 4u /* one for each time that this wait was too short */
#define FILL_DOUBLINGS 12u /* the same while the file is being fetched: 20 s */

void cfs_acquire_unrecord_split(struct cfs_data *d)
{
	if (d->acquire.split_recorded)
		d->g->p.takeover->split_ended(d->g->c, d->ino);
	d->acquire.split_recorded = false;
}

void cfs_acquire_lower(struct cfs_data *d, enum cfs_lease_event event)
{
	CFS_ASSERT(event == CFS_LE_TO_SHARED ||
		   (!cfs_content_valid(d)->n && !cfs_stored(d)->map.n));
	CFS_ASSERT(!cfs_dirty_any(d));
	if (cfs_lease_mode(d) == CFS_LEASE_EXCL)
		cfs_dirty_quota_end(d);
	if (cfs_lease_mode(d) != CFS_LEASE_NONE) {
		cfs_open_table_withdraw(cfs_data_opens(d->g), d->ino);
		cfs_acquire_unrecord_split(d);
	}
	d->acquire.cleanness = CFS_DATA_WRITABLE;
	cfs_attrs_disown(d, event == CFS_LE_LOSE);
	cfs_lease_step(d, event);
}

void cfs_acquire_grant(struct cfs_data *d, unsigned mode, uint32_t valid)
{
	CFS_ASSERT(!d->acquire.n_through);
	if (mode == CFS_LEASE_EXCL)
		cfs_dirty_quota_begin(d, valid);
	if (mode <= cfs_lease_mode(d))
		return;
	if (cfs_lease_mode(d) == CFS_LEASE_NONE)
		cfs_pages_validate(d);
	cfs_lease_step(d, mode == CFS_LEASE_EXCL ? CFS_LE_GRANT_EXCL : CFS_LE_GRANT_SHARED);
	if (mode == CFS_LEASE_EXCL && (d->acquire.turn.lowered_ns || d->acquire.turn.until_ns))
		cfs_acquire_turn_taken(d);
	if (mode == CFS_LEASE_EXCL && d->g->p.ahead)
		d->g->p.ahead(d->g->p.arg, d->ino);
}

static bool may_take_unasked_grant(const struct cfs_data *d)
{
	return !cfs_lease_is_recalled(d) && !d->acquire.n_through && !cfs_content_is_doomed(d) &&
	       !d->acquire.has_range_leases && !cfs_dirty_batched(d) && !cfs_dirty_is_stranded(d) &&
	       d->acquire.resumption == CFS_RESUME_NONE;
}

void cfs_data_granted(struct cfs_data *d, const struct cfs_attr *attr, uint32_t lease,
		      uint32_t valid, uint64_t break_gen, const void *inline_data,
		      uint32_t inline_len)
{
	CFS_DATA_LOCKED(d);
	if (lease <= cfs_lease_mode(d) || lease > CFS_LEASE_EXCL || !may_take_unasked_grant(d) ||
	    cfs_le64_to_cpu(attr->size) > CFS_FILE_SIZE_MAX ||
	    cfs_client_broken_since(d->g->c, d->ino, break_gen))
		return;
	if (cfs_lease_mode(d) == CFS_LEASE_NONE) {
		if (cfs_attrs_is_outdated(d, attr))
			return;
		cfs_content_begin(d, attr);
		if (cfs_stored(d)->is_inline && inline_len && inline_len <= CFS_INLINE_MAX)
			cfs_content_install_inline(d, inline_data, inline_len); /* or a read asks */
	}
	cfs_acquire_grant(d, lease, valid);
	cfs_data_use(d);
}

void cfs_acquire_begin_fill(struct cfs_data *d)
{
	d->acquire.n_filling++;
}

void cfs_acquire_end_fill(struct cfs_data *d, int rc)
{
	d->acquire.n_filling--;
	if (rc == -EAGAIN)
		d->acquire.lost_fills++;
	else if (!rc && d->acquire.lost_fills) /* the next one takes about as long */
		d->acquire.lost_fills--;
	cfs_data_wake(d);
}

static uint64_t late_ms(const struct cfs_data *d)
{
	if (d->acquire.n_filling)
		return LATE_MS << cfs_min(d->acquire.lost_fills, FILL_DOUBLINGS);
	return d->acquire.opening ? LATE_MS << cfs_min(d->acquire.lost_grants, GRANT_DOUBLINGS) : 0;
}

void cfs_acquire_await_grant(struct cfs_data *d)
{
	const uint64_t start_ms = cfs_data_now_ms();

	while (cfs_data_sleep_until(d, start_ms + late_ms(d)))
		;
}

enum cfs_lease_mode cfs_acquire_reclaim(struct cfs_data *d)
{
	if (d->acquire.opening) /* that grant would be missing from the claim */
		cfs_lease_void_grants(d);
	/* The record of a split append proves that the previous daemon held the lease. */
	return d->acquire.resumption && d->acquire.split_recorded ? CFS_LEASE_EXCL :
								    cfs_lease_mode(d);
}

void cfs_acquire_note_claim(struct cfs_data *d)
{
	d->acquire.kept |= !d->n_open && cfs_lease_mode(d) == CFS_LEASE_NONE;
}

void cfs_acquire_claim_ended(struct cfs_data *d)
{
	d->acquire.kept = false;
}

void cfs_acquire_note_write_lock(struct cfs_data *d)
{
	d->acquire.write_locked = true;
}

void cfs_acquire_record_write(struct cfs_data *d, uint64_t off, uint64_t end, unsigned how)
{
	const uint8_t flags = (how & CFS_DATA_APPEND ? CFS_PST_APPEND : 0) |
			      (how & CFS_DATA_MORE ? CFS_PST_MORE : 0);
	uint64_t serial;

	if (!d->g->p.takeover)
		return;
	serial = d->g->p.takeover->placed(d->g->c, d->ino, off, end, flags);
	d->acquire.write_serial = cfs_max(d->acquire.write_serial, serial);
	d->acquire.split_recorded |= !!(how & CFS_DATA_MORE);
}

void cfs_data_inherit_append(struct cfs_data *d)
{
	CFS_DATA_LOCKED(d);
	d->acquire.split_recorded = true;
	if (d->acquire.resumption == CFS_RESUME_NONE)
		d->acquire.resumption = CFS_RESUME_DUE;
}

void cfs_data_end_append(struct cfs_data *d)
{
	CFS_DATA_LOCKED(d);
	cfs_acquire_unrecord_split(d);
	cfs_pages_end_append(d);
}
