// SPDX-License-Identifier: MIT
/*
 * rdma_window.c - lends a request's part of a long-lived buffer without registering it again.
 *
 * The link registers the whole buffer once, without remote access. A memory window of type 2 then
 * opens exactly the request's bytes to this queue pair. Binding and invalidating are work requests,
 * so neither costs a system call. Source: InfiniBand Architecture Specification, section 10.6.7.
 */
#include <stdatomic.h>

#include "net/rdma/rdma_link_i.h"
#include "net/rdma/rdma_mem.h"
#include "net/rdma/rdma_memlock.h"

static atomic_bool unusable;

void rdma_windows_give_up(void)
{
	unusable = true;
}

/* The buffer's own entry, or else the idle one that was used longest ago. */
static struct rdma_pinned *entry_for(struct rdma_windows *w, uint64_t serial)
{
	struct rdma_pinned *oldest = NULL;

	for (struct rdma_pinned *p = w->pinned; p < w->pinned + RDMA_REGIONS_MAX; p++) {
		if (p->mr && p->serial == serial)
			return p;
		if (!p->n_windows && (!oldest || p->used < oldest->used))
			oldest = p;
	}
	return oldest;
}

/* With little locked memory, idle registrations would take it from the requests in flight. */
static struct rdma_pinned *pin(struct cfs_rdma_link *link, const struct cfs_rdma_buffer *buffer)
{
	struct rdma_windows *w = &link->windows;
	struct rdma_pinned *p = entry_for(w, buffer->serial);

	if (p && (!p->mr || p->serial != buffer->serial)) {
		rdma_revoke(link, &p->mr);
		if (cfs_rdma_memlock_suffices())
			p->mr = cfs_verbs_register(link->pd, buffer->base, buffer->len,
						   IBV_ACCESS_LOCAL_WRITE | IBV_ACCESS_MW_BIND);
		p->serial = buffer->serial;
		w->off = !p->mr;
	}
	return p && p->mr ? p : NULL;
}

bool rdma_window_open(struct cfs_rdma_link *link, const void *bytes, size_t len, unsigned access,
		      struct rdma_exposure *ret_exposure)
{
	struct ibv_send_wr wr = { .wr_id = RDMA_WR_BIND, .opcode = IBV_WR_BIND_MW };
	struct rdma_windows *w = &link->windows;
	struct cfs_rdma_buffer buffer;
	struct rdma_pinned *pinned;
	struct ibv_mw *window;

	if (w->off || unusable || !cfs_rdma_mem_find(bytes, len, &buffer))
		return false;
	window = w->n_spare ? w->spare[--w->n_spare] : ibv_alloc_mw(link->pd, IBV_MW_TYPE_2);
	w->off = !window;
	pinned = window ? pin(link, &buffer) : NULL;
	if (!pinned) {
		if (window)
			w->spare[w->n_spare++] = window;
		return false;
	}
	pinned->n_windows++;
	pinned->used = ++w->uses;
	wr.bind_mw.mw = window;
	wr.bind_mw.rkey = ibv_inc_rkey(window->rkey);
	wr.bind_mw.bind_info =
		(struct ibv_mw_bind_info){ pinned->mr, (uintptr_t)bytes, len, access };
	rdma_post(link, &wr);
	window->rkey = wr.bind_mw.rkey;
	*ret_exposure = (struct rdma_exposure){
		.bytes = bytes,
		.region = { .addr = cfs_cpu_to_le64((uintptr_t)bytes),
			    .len = cfs_cpu_to_le32((uint32_t)len),
			    .key = cfs_cpu_to_le32(window->rkey) },
		.window = window,
		.pinned = pinned,
	};
	return true;
}

/* The send queue is in order, so the window can be bound again at once. */
void rdma_window_close(struct cfs_rdma_link *link, const struct rdma_exposure *exposure)
{
	struct ibv_send_wr wr = { .wr_id = RDMA_WR_INVALIDATE,
				  .opcode = IBV_WR_LOCAL_INV,
				  .send_flags = IBV_SEND_SIGNALED,
				  .invalidate_rkey = exposure->window->rkey };
	struct rdma_windows *w = &link->windows;

	rdma_post(link, &wr);
	w->closing[w->n_invalidating++ % CFS_ARRAY_SIZE(w->closing)] = exposure->pinned;
	w->spare[w->n_spare++] = exposure->window;
}

/* Only now may the registration below the window end. */
void rdma_window_closed(struct cfs_rdma_link *link)
{
	struct rdma_windows *w = &link->windows;

	w->closing[0]->n_windows--;
	w->closing[0] = w->closing[1];
	w->n_invalidating--;
}

bool rdma_windows_unpin(struct cfs_rdma_link *link)
{
	struct rdma_windows *w = &link->windows;
	bool any = false;

	for (struct rdma_pinned *p = w->pinned; p < w->pinned + RDMA_REGIONS_MAX; p++) {
		if (!p->mr || p->n_windows)
			continue;
		rdma_revoke(link, &p->mr);
		any = w->off = true;
	}
	return any;
}

void rdma_windows_free(struct cfs_rdma_link *link)
{
	struct rdma_windows *w = &link->windows;

	while (w->n_spare)
		ibv_dealloc_mw(w->spare[--w->n_spare]);
	for (struct rdma_pinned *p = w->pinned; p < w->pinned + RDMA_REGIONS_MAX; p++)
		rdma_revoke(link, &p->mr);
}
