// SPDX-License-Identifier: MIT
/* remote_object.c - object requests from another thread; see remote.h. */
#include "server/store/remote.h"

#include "base/base.h"

/* The three kinds of request differ only in their types. */
#define DEFINE_REQUEST(op)                                                             \
	static void op##_returned(struct cfs_mail *mail)                               \
	{                                                                              \
		struct cfs_store_##op *r =                                             \
			cfs_container_of(mail, struct cfs_store_##op, hop.mail);       \
                                                                                       \
		r->done = r->hop.done.op##_fn;                                         \
		r->done(r, r->hop.err);                                                \
	}                                                                              \
	static void op##_done(struct cfs_store_##op *r, int err)                       \
	{                                                                              \
		r->hop.err = err;                                                      \
		r->hop.mail.fn = op##_returned;                                        \
		cfs_clock_post(r->hop.origin, &r->hop.mail);                           \
	}                                                                              \
	static void op##_arrived(struct cfs_mail *mail)                                \
	{                                                                              \
		struct cfs_store_##op *r =                                             \
			cfs_container_of(mail, struct cfs_store_##op, hop.mail);       \
                                                                                       \
		cfs_store_##op(r->hop.store, r);                                       \
	}                                                                              \
	void cfs_remote_##op(const struct cfs_remote *remote, struct cfs_store *store, \
			     struct cfs_store_##op *r)                                 \
	{                                                                              \
		if (remote->own == remote->home) {                                     \
			cfs_store_##op(store, r);                                      \
			return;                                                        \
		}                                                                      \
		r->hop = (struct cfs_store_hop){ .mail.fn = op##_arrived,              \
						 .origin = remote->own,                \
						 .store = store,                       \
						 .done.op##_fn = r->done };            \
		r->done = op##_done;                                                   \
		cfs_clock_post(remote->home, &r->hop.mail);                            \
	}

DEFINE_REQUEST(write)
DEFINE_REQUEST(read)
DEFINE_REQUEST(delete)

static void release(void *arg)
{
	struct cfs_store_read *r = arg;

	cfs_store_read_release(r->hop.store, r);
}

void cfs_remote_read_release(const struct cfs_remote *remote, struct cfs_store *store,
			     struct cfs_store_read *r)
{
	r->hop.store = store;
	cfs_remote_run(remote, release, r);
}
