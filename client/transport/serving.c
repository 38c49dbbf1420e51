// SPDX-License-Identifier: MIT
/* serving.c - see serving.h. Called by every worker for every request */
#include "client/transport/serving.h"

#include "client/core/client.h"
#include "client/fuse/kernel.h"
#include "client/transport/opstat.h"
#include "client/transport/state.h"
#include "client/transport/trace.h"

#include <linux/fuse.h>
#include <string.h>

/* for the table `inflight`, which must have it before anything can hang; NULL: no place */
static struct cfs_bpf_req *place_of(const struct cfs_thread *t)
{
	struct cfs_bpf_req *all = __atomic_load_n(&t->c->requests->serving, __ATOMIC_ACQUIRE);

	return all && t->place < CFS_BPF_SERVING_MAX ? &all[t->place] : NULL;
}

void cfs_serving_took(struct cfs_thread *t)
{
	const struct fuse_in_header *in = t->in;
	struct cfs_bpf_req *r = place_of(t);

	t->took_ns = cfs_boot_ns();
	if (!r)
		return;
	r->start_ns = t->took_ns;
	r->nodeid = in->nodeid;
	r->opcode = in->opcode;
	r->pid = in->pid;
	r->uid = in->uid;
	r->len = in->len;
	__atomic_store_n(&r->unique, in->unique, __ATOMIC_RELEASE);
}

/* where in a request's body its name begins; -1: it has none */
static int name_at(const struct cfs_client *c, uint32_t opcode)
{
	switch (opcode) {
	case FUSE_LOOKUP:
	case FUSE_UNLINK:
	case FUSE_RMDIR:
	case FUSE_SYMLINK:
	case FUSE_REMOVEXATTR:
		return 0;
	case FUSE_MKNOD:
		return sizeof(struct fuse_mknod_in);
	case FUSE_MKDIR:
		return sizeof(struct fuse_mkdir_in);
	case FUSE_RENAME:
		return sizeof(struct fuse_rename_in);
	case FUSE_RENAME2:
		return sizeof(struct fuse_rename2_in);
	case FUSE_LINK:
		return sizeof(struct fuse_link_in);
	case FUSE_CREATE:
		return sizeof(struct fuse_create_in);
	case FUSE_SETXATTR:
		return c->kernel->setxattr_ext ? sizeof(struct fuse_setxattr_in) : FUSE_COMPAT_SETXATTR_IN_SIZE;
	case FUSE_GETXATTR:
		return sizeof(struct fuse_getxattr_in);
	}
	return -1;
}

/* what a request names besides: see struct cfs_bpf_event. `at` is where its name begins */
static void put_other(struct cfs_bpf_event *e, const char *body, size_t len, int at)
{
	bool renames = e->opcode == FUSE_RENAME || e->opcode == FUSE_RENAME2;
	size_t to = (size_t)at + e->name_len + 1;

	if (!renames && e->opcode != FUSE_LINK)
		return;
	if (len >= sizeof(e->other))
		memcpy(&e->other, body, sizeof(e->other)); /* the first member of all three */
	if (renames && to < len)
		memcpy(e->to_name, body + to, strnlen(body + to, cfs_min(len - to, (size_t)CFS_BPF_EVENT_NAME)));
}

static void put_event(struct cfs_thread *t, struct cfs_trace *trace, int32_t error, size_t bytes,
		      bool absent, uint64_t now)
{
	const struct fuse_in_header *in = t->in;
	struct cfs_bpf_event e = {
		.end_ns = now, .latency_ns = now - t->took_ns, .unique = in->unique, .nodeid = in->nodeid,
		.opcode = in->opcode, .pid = in->pid, .uid = in->uid, .error = error,
		.bytes = in->opcode == FUSE_READ ? (uint32_t)bytes : 0, .absent = absent,
	};
	size_t body = t->in_len - sizeof(*in);
	int at = name_at(t->c, in->opcode);

	if (in->opcode == FUSE_WRITE && body > sizeof(struct fuse_write_in))
		e.bytes = (uint32_t)(body - sizeof(struct fuse_write_in));
	if (at >= 0 && (size_t)at < body) {
		const char *name = (const char *)(in + 1) + at;

		e.name_len = (uint32_t)strnlen(name, body - (size_t)at);
		memcpy(e.name, name, cfs_min(e.name_len, CFS_BPF_EVENT_NAME));
	}
	put_other(&e, (const char *)(in + 1), body, at);
	cfs_trace_put(trace, &e);
}

static void finish(struct cfs_thread *t, int32_t error, size_t bytes, bool absent)
{
	const struct fuse_in_header *in = t->in;
	struct cfs_bpf_req *r = place_of(t);
	struct cfs_trace *trace;
	uint64_t now;

	if (!t->took_ns)
		return; /* has been counted */
	if (r)
		__atomic_store_n(&r->unique, 0, __ATOMIC_RELAXED);
	now = cfs_boot_ns();
	cfs_opstat_count(t->c->requests->opstat, in->opcode, now - t->took_ns, error != 0);
	trace = __atomic_load_n(&t->c->requests->traced, __ATOMIC_ACQUIRE);
	if (cfs_unlikely(trace != NULL))
		put_event(t, trace, error, bytes, absent, now);
	t->took_ns = 0;
}

void cfs_serving_done(struct cfs_thread *t, int32_t error, size_t bytes)
{
	finish(t, error, bytes, false);
}

void cfs_serving_replied(struct cfs_thread *t, const struct iovec *iov, int count)
{
	const struct fuse_in_header *in = t->in;
	const struct fuse_out_header *out = iov[0].iov_base;
	const struct fuse_entry_out *entry =
		in->opcode == FUSE_LOOKUP && count > 1 ? iov[1].iov_base : NULL;

	finish(t, out->error, out->len - sizeof(*out), entry && !entry->nodeid);
}
