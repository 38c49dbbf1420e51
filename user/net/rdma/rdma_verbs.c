// SPDX-License-Identifier: MIT
/* rdma_verbs.c - see rdma_verbs.h. */
#include "net/rdma/rdma_verbs.h"

#include <dlfcn.h>
#include <pthread.h>

#include "base/log.h"

struct cfs_verbs cfs_verbs;
static bool loaded;

static void *resolve(void *library, const char *name)
{
	void *function = loaded ? dlsym(library, name) : NULL;

	loaded = function;
	return function;
}

/* The first channel loads the providers. A server must not pause for that while it serves. */
static void load_providers(void)
{
	struct rdma_event_channel *channel = cfs_verbs.rdma_create_event_channel();

	if (channel)
		cfs_verbs.rdma_destroy_event_channel(channel);
}

#define RESOLVE(name) cfs_verbs.name = resolve(library, #name);

/* librdmacm depends on libibverbs, so its handle finds the functions of both. */
static void load(void)
{
	void *library = dlopen("librdmacm.so.1", RTLD_NOW);

	loaded = library;
	CFS_VERBS(RESOLVE)
	if (!loaded) {
		cfs_debug("rdma: %s", dlerror());
		return;
	}
	cfs_verbs.ibv_reg_mr_iova2 = dlsym(library, "ibv_reg_mr_iova2");
	load_providers();
}

bool cfs_verbs_load(void)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;

	pthread_once(&once, load);
	return loaded;
}

/* A payload is read only after a completion, which orders it. Devices may ignore the flag. */
struct ibv_mr *cfs_verbs_register(struct ibv_pd *pd, const void *bytes, size_t len, unsigned access)
{
	void *const at = (void *)bytes;

	if (!cfs_verbs.ibv_reg_mr_iova2)
		return cfs_verbs.ibv_reg_mr(pd, at, len, (int)access);
	return cfs_verbs.ibv_reg_mr_iova2(pd, at, len, (uintptr_t)at,
					  access | IBV_ACCESS_RELAXED_ORDERING);
}
