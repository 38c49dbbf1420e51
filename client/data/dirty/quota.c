// SPDX-License-Identifier: MIT
/*
 * quota.c - the allowance of a file under a quota (wire_volume.h).
 *
 * The exclusive lease says whether a quota applies. If so, the blocks that dirty data adds must stay
 * below a ceiling that the leader has granted, and write-back then cannot be refused.
 */
#include "client/data/dirty/dirty_i.h"

#include <claudefs/wire_intent.h>

#define RETRY_MS 20u
#define WAIT_MS 80000u /* for a removal, or for other writers' allowances, also a silent one's */
#define RECALL_WAIT_MS 1000u /* the same while a recall may be waiting for this write */

static int ask(struct cfs_data *d, uint64_t need)
{
	struct cfs_allowance_req req = { cfs_cpu_to_le64(d->ino), cfs_cpu_to_le64(need) };
	struct cfs_allowance_rep rep;
	const struct iovec body = { &req, sizeof(req) };
	struct cfs_call call = { .opcode = CFS_OP_ALLOWANCE,
				 .body = &body,
				 .n_body = 1,
				 .rep = &rep,
				 .rep_max = sizeof(rep) };
	const uint32_t seq = d->dirty.quota.ceiling_seq;
	int rc;

	cfs_data_unlock(d);
	rc = cfs_call(d->g->c, &call);
	cfs_data_lock(d);
	if (rc)
		return rc;
	if (call.rep_len != sizeof(rep) || cfs_le64_to_cpu(rep.ceiling) < need)
		return -EPROTO;
	if (d->dirty.quota.ceiling_seq == seq)
		d->dirty.quota.ceiling =
			cfs_max(d->dirty.quota.ceiling, cfs_le64_to_cpu(rep.ceiling));
	return 0;
}

int cfs_dirty_quota_admit(struct cfs_data *d, uint64_t bytes, struct cfs_admission *a)
{
	const uint64_t need = cfs_stored(d)->alloc + d->dirty.space.fresh.bytes + bytes;
	uint64_t paused_ms;
	bool delays_recall;
	int rc;

	if (!cfs_dirty_is_limited(d) || !bytes || need <= d->dirty.quota.ceiling)
		return 0;
	rc = ask(d, need);
	if (!rc)
		return -EAGAIN;
	/* The last two mean that the lease has ended, which this client is about to learn. */
	if (rc != EAGAIN && rc != ESTALE && rc != CFS_E_BADSESSION)
		return cfs_data_errno(rc);
	/* Nobody waits for the recall of a session that has ended. */
	delays_recall = cfs_lease_is_recalled(d) && rc != CFS_E_BADSESSION;
	if (a->quota_waited_ms > (delays_recall ? RECALL_WAIT_MS : WAIT_MS))
		return rc == EAGAIN ? -EDQUOT : -EIO;
	/* Only the pauses count, because a request may have waited through an outage. */
	paused_ms = cfs_data_now_ms();
	cfs_data_sleep_ms(d, RETRY_MS);
	a->quota_waited_ms += cfs_data_now_ms() - paused_ms;
	return cfs_call_interrupted(d->g->c, a->quota_waited_ms) ? -EINTR : -EAGAIN;
}

uint64_t cfs_dirty_quota_trim(struct cfs_data *d)
{
	d->dirty.quota.ceiling_seq++;
	d->dirty.quota.ceiling =
		d->dirty.space.fresh.bytes ?
			cfs_min(d->dirty.quota.ceiling,
				cfs_stored(d)->alloc + d->dirty.space.fresh.bytes) :
			0;
	return d->dirty.quota.ceiling;
}

void cfs_dirty_quota_begin(struct cfs_data *d, uint32_t valid)
{
	d->dirty.quota.policy = valid & (CFS_V_LIMITED | CFS_V_TRASH);
	if (valid & CFS_V_CREDITED)
		d->dirty.quota.ceiling = CFS_CREDIT_BYTES;
}

void cfs_dirty_quota_end(struct cfs_data *d)
{
	d->dirty.quota.policy = 0;
	d->dirty.quota.ceiling = 0;
	d->dirty.quota.ceiling_seq++;
}

uint32_t cfs_data_exclusive_seq(struct cfs_client *c, uint64_t ino)
{
	CFS_DATA_FIND_LOCKED(d, c, ino);

	return d ? d->dirty.quota.ceiling_seq : 0;
}

bool cfs_data_goes_to_trash(struct cfs_data *d)
{
	CFS_DATA_LOCKED(d);
	return d->dirty.quota.policy & CFS_V_TRASH;
}
