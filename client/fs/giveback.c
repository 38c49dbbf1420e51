// SPDX-License-Identifier: MIT
/* giveback.c - see giveback.h */
#include "client/fs/giveback.h"

#include "base/limit.h"
#include "client/core/client.h"
#include "client/data/data.h"
#include "client/fs/lock/locallocks.h"
#include "client/fs/parts.h"

CFS_LIMIT(DATA_IDLE_MS, 3600000u, 2000); /* who is in a lease's way has it recalled */
CFS_LIMIT(RETURN_MAX, 1024u, 1); /* leases returned at a time, of those that nothing stands under any more, */
CFS_LIMIT(RETURN_ROUNDS, 256u, 2); /* so often after one heartbeat */
CFS_LIMIT(CLAIM_ROUNDS, 8u, 1); /* of files: so many at most wait for it in memory */

/* leases on directories of which nothing is kept any more */
static void return_dirs(struct cfs_mds *m)
{
	struct {
		struct cfs_lease_list list;
		struct cfs_lease_item items[RETURN_MAX_FULL];
	} req = { 0 };
	uint64_t dirs[RETURN_MAX_FULL];
	struct iovec body = { &req, 0 };
	struct cfs_call call = { .opcode = CFS_OP_LEASE_RETURN, .body = &body, .n_body = 1, .timeout_ms = 10000 };
	const uint64_t now_ns = cfs_boot_ns();
	size_t pos = 0;
	unsigned n;

	cfs_reply_barrier(m->c);
	for (unsigned i = 0; i < RETURN_ROUNDS; i++) {
		n = cfs_dcache_evicted_dirs(m->c->dcache, m->shard, now_ns, &pos, dirs, RETURN_MAX);
		if (!n)
			return;
		req.list.n = cfs_cpu_to_le32(n);
		for (unsigned k = 0; k < n; k++)
			req.items[k].ino = cfs_cpu_to_le64(dirs[k]);
		body.iov_len = sizeof(req.list) + n * sizeof(req.items[0]);
		if (cfs_call(m->c, &call))
			return;
	}
}

/* the same of files; the data path knows when a file's lease may go */
static void return_files(struct cfs_mds *m)
{
	struct cfs_client *c = m->c;
	uint64_t inos[RETURN_MAX_FULL];
	unsigned n = RETURN_MAX;

	for (unsigned i = 0; i < RETURN_ROUNDS && n; i++) {
		n = cfs_dcache_evicted_files(c->dcache, m->shard, inos, RETURN_MAX);
		for (unsigned k = 0; k < n; k++)
			cfs_data_claimed(c, inos[k]);
		if (!n || i % CLAIM_ROUNDS == CLAIM_ROUNDS - 1)
			cfs_data_idle(c, m->shard, DATA_IDLE_MS);
	}
}

void cfs_give_back(struct cfs_mds *m)
{
	struct cfs_client *c = m->c;

	return_dirs(m);
	cfs_front(c)->refs.expire(c);
	cfs_locallocks_idle(c, m->shard);
	if (cfs_has_data(c))
		return_files(m);
}
