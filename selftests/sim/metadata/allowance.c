// SPDX-License-Identifier: MIT
/* allowance.c - the client's side of quotas (wire_volume.h): it writes only below a granted ceiling. */
#include "sim_i.h"

void allowance_learn(struct file_ent *f, const struct cfs_attr *attr)
{
	const uint64_t alloc = cfs_le64_to_cpu(attr->alloc);

	f->beyond_size =
		cfs_le32_to_cpu(attr->flags) & CFS_IF_PREALLOC ||
				alloc > cfs_align_up(cfs_le64_to_cpu(attr->size), CFS_ALLOC_BLOCK) ?
			alloc :
			0;
}

static uint64_t need_of(const struct file_ent *f, uint64_t size)
{
	return cfs_align_up(size, CFS_ALLOC_BLOCK) + f->beyond_size;
}

bool allowance_covers(struct client_s *c, unsigned t, struct file_ent *f, uint64_t size)
{
	const struct cfs_allowance_req req = { cfs_cpu_to_le64(f->ino),
					       cfs_cpu_to_le64(need_of(f, size)) };
	struct thread *th = &c->th[t];

	if (!f->limited && W->volumes.on && limits_apply(inode_of(f->ino)))
		fail("client %u writes inode %" PRIu64 ", and was not told of its limit", c->i,
		     f->ino);
	if (!f->limited || need_of(f, size) <= f->ceiling)
		return true;
	th->job = JOB_ALLOWANCE;
	th->ino = f->ino;
	th->revocations = c->trims;
	memcpy(th->r.body, &req, sizeof(req));
	req_start(c, t, CFS_OP_ALLOWANCE, sizeof(req));
	return false;
}

void allowance_reply(struct client_s *c, unsigned t, const struct cfs_msg *msg)
{
	const uint32_t status = cfs_le32_to_cpu(msg->hdr.status);
	struct thread *th = &c->th[t];
	struct file_ent *f = file_find(c, th->ino);

	th->job = JOB_NONE;
	if (status && status != EDQUOT && status != EAGAIN && status != ESTALE)
		fail("client %u: ALLOWANCE fails with %u", c->i, status);
	if (status || !f || f->lease != CFS_LEASE_EXCL || th->revocations != c->trims ||
	    cfs_breaks_data(&c->breaks, th->r.gen, th->ino) || c->epoch != c->seen_epoch)
		return;
	f->ceiling = cfs_max(f->ceiling, cfs_get_le64(msg->body));
	trace("client %u may have %" PRIu64 " bytes in %" PRIu64, c->i, f->ceiling, f->ino);
	volumes_count(EV_ALLOWED);
	data_start(c, t, f->ino, true);
}

static uint64_t lower_ceiling(struct client_s *c, struct file_ent *f)
{
	c->trims++;
	if (!f)
		return 0;
	f->ceiling = f->limited && (f->dirty || f->flushing) ? need_of(f, f->size) : 0;
	return f->ceiling;
}

uint64_t allowance_trim(struct client_s *c, struct file_ent *f)
{
	volumes_count(EV_TRIMMED);
	return lower_ceiling(c, f);
}

void allowance_reclaim(struct client_s *c, struct file_ent *f, struct cfs_lease_item *item)
{
	const cfs_le64 blocks = cfs_cpu_to_le64(lower_ceiling(c, f) / CFS_ALLOC_BLOCK);

	memcpy(item->pad, &blocks, sizeof(item->pad));
	if (blocks)
		volumes_count(EV_RECLAIMED);
}
