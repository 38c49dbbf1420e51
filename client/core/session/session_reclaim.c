// SPDX-License-Identifier: MIT
/*
 * session_reclaim.c - a new leader is told which leases this client holds, and what it does not grant again is given up; see session_i.h
 */
#include "client/core/session/session_i.h"

#include "base/log.h"
#include "client/core/persist.h"

#include <errno.h>
#include <stdlib.h>

struct held {
	struct cfs_lease_item *v;
	size_t n, cap;
	uint32_t shard;
	bool failed;
};

static void held_add(void *arg, const struct cfs_lease_item *item)
{
	struct held *h = arg;

	if (cfs_shard_of(cfs_le64_to_cpu(item->ino)) != h->shard)
		return;
	if (h->n == h->cap) {
		size_t cap = h->cap ? 2 * h->cap : 1024;
		void *v = realloc(h->v, cap * sizeof(*h->v));

		if (!v) {
			h->failed = true;
			return;
		}
		h->v = v;
		h->cap = cap;
	}
	h->v[h->n++] = *item;
}

static void held_shared(void *arg, uint64_t ino)
{
	held_add(arg, &(struct cfs_lease_item){ .ino = cfs_cpu_to_le64(ino), .mode = CFS_LEASE_SHARED });
}

/* what a new leader did not grant again; the items, then a terminator with ino 0 */
static void give_up_leases(struct cfs_client *c, void *arg)
{
	const struct cfs_lease_item *items = arg;
	struct cfs_session *s = cfs_mds_of(c, cfs_le64_to_cpu(items->ino))->sess;

	for (const struct cfs_lease_item *i = items; i->ino; i++)
		if (i->mode == CFS_LEASE_NONE)
			c->up->refused(c, cfs_le64_to_cpu(i->ino), i->mode);
	__atomic_sub_fetch(&s->n_giving_up, 1, __ATOMIC_RELEASE);
	/* Lowering a lease can wait for reads, which wait for the renewal. */
	for (const struct cfs_lease_item *i = items; i->ino; i++)
		if (i->mode != CFS_LEASE_NONE)
			c->up->refused(c, cfs_le64_to_cpu(i->ino), i->mode);
	free(arg);
}

/* The same before a silent session resumes. Such a lease is revoked whole. */
static void give_up_revoked(struct cfs_client *c, const struct cfs_lease_item *lost, uint32_t n)
{
	uint64_t inos[CFS_LEASE_LIST_MAX];

	for (uint32_t i = 0; i < n; i++)
		inos[i] = cfs_le64_to_cpu(lost[i].ino);
	if (n)
		c->up->files_revoked(c, inos, n);
}

static int reclaim_batch(struct cfs_session *s, const struct cfs_lease_item *v, uint32_t n, bool last)
{
	struct cfs_client *c = s->c;
	cfs_le64 epoch = cfs_cpu_to_le64(__atomic_load_n(&s->m->leader_epoch, __ATOMIC_ACQUIRE));
	const bool lapsed = epoch && !cfs_mds_live(s->m);
	uint32_t flags = (last ? CFS_RECLAIM_LAST | CFS_RECLAIM_GRANT : 0) | (lapsed ? CFS_RECLAIM_LAPSED : 0);
	struct cfs_lease_list list = { .n = cfs_cpu_to_le32(n), .flags = cfs_cpu_to_le32(flags) };
	cfs_le64 used = cfs_cpu_to_le64(last ? cfs_grant_reset(&s->grant) : 0);
	struct iovec body[] = { { &list, sizeof(list) },
				{ (void *)(uintptr_t)v, n * sizeof(*v) },
				{ &used, last ? sizeof(used) : 0 },
				{ &epoch, lapsed ? sizeof(epoch) : 0 } };
	struct cfs_lease_item *lost = NULL;
	struct cfs_rpc_reply r;
	struct cfs_msg_hdr hdr;
	struct cfs_cursor cur;
	const void *got;
	uint32_t n_lost = 0;
	int rc;

	cfs_hdr_init(&hdr, CFS_OP_RECLAIM);
	hdr.tag = cfs_cpu_to_le64(++s->tag);
	hdr.session = cfs_cpu_to_le64(cfs_mds_session(s->m));
	rc = cfs_rpc_send(s->conn, &hdr, body, CFS_ARRAY_SIZE(body), NULL, 0, cfs_boot_ns() + ms_ns(IO_MS));
	if (!rc)
		rc = cfs_session_await_reply(s, s->tag, &r);
	if (!rc)
		rc = (int)cfs_le32_to_cpu(r.hdr.status);
	if (rc)
		return rc;
	cfs_cursor_init(&cur, s->rx, r.body_len);
	cfs_take_struct(&cur, &list);
	if (cfs_le32_to_cpu(list.n) != n)
		cfs_cursor_fail(&cur, "as many leases as were asked for");
	got = cfs_take_array(&cur, n, sizeof(*v), "leases");
	if (!got || cfs_cursor_end(&cur))
		return -EPROTO;
	lost = calloc(n + 1, sizeof(*lost));
	if (!lost)
		return -ENOMEM;
	for (uint32_t i = 0; i < n; i++) {
		struct cfs_lease_item item;

		cfs_copy_elem(&item, got, i);
		if (item.ino != v[i].ino || (item.mode >= v[i].mode && item.open == v[i].open))
			continue;
		lost[n_lost++] = item;
	}
	if (s->silent) {
		give_up_revoked(c, lost, n_lost);
		n_lost = 0;
	}
	if (n_lost)
		__atomic_add_fetch(&s->n_giving_up, 1, __ATOMIC_RELAXED);
	if (n_lost && !cfs_jobs_submit(s->m->jobs, give_up_leases, lost))
		return 0;
	if (n_lost)
		give_up_leases(c, lost);
	else
		free(lost);
	return 0;
}

int cfs_session_reclaim(struct cfs_session *s)
{
	struct cfs_client *c = s->c;
	uint64_t epoch = s->reclaim_epoch;
	struct held h = { .shard = s->m->shard };
	int rc = 0;

	cfs_count(c, reclaims);
	cfs_dcache_walk_dirs(c->dcache, held_shared, &h);
	cfs_dcache_walk_own_attrs(c->dcache, false, held_shared, &h);
	c->up->leases(s->m, held_add, &h);
	if (h.failed) {
		rc = -ENOMEM;
		goto out;
	}
	for (size_t at = 0; !rc; at += CFS_LEASE_LIST_MAX) {
		uint32_t n = (uint32_t)cfs_min(h.n - at, (size_t)CFS_LEASE_LIST_MAX);
		bool last = at + n == h.n;

		rc = reclaim_batch(s, h.v + at, n, last);
		if (last)
			break;
	}
	if (!rc && epoch) {
		cfs_info("%zu leases told to the new leader (epoch %llu)", h.n, (unsigned long long)epoch);
		__atomic_store_n(&s->m->leader_epoch, epoch, __ATOMIC_SEQ_CST);
		cfs_persist_leader_epoch(s->m);
		__atomic_store_n(&s->reclaimed_ns, cfs_boot_ns(), __ATOMIC_RELAXED);
		if (s->reclaim_epoch == epoch)
			s->reclaim_epoch = 0;
	}
out:
	free(h.v);
	return rc;
}
