// SPDX-License-Identifier: MIT
/*
 * assemble.c - see assemble.h. Adds the kernel and the BPF tier to the modules of fs/parts.h.
 */
#include "client/mount/assemble.h"

#include "client/bpf/accel.h"
#include "client/bpf/state.h"
#include "client/fs/parts.h"
#include "client/fuse/kernel.h"
#include "client/fuse/ops/offered.h"
#include "client/fuse/entries/suspend.h"
#include "client/mount/gates.h"
#include "client/mount/observe.h"
#include "client/mount/state.h"
#include "client/transport/opstat.h"
#include "client/transport/state.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* One allocation, found through its first member. */
struct layers {
	struct cfs_mount mount;
	struct cfs_requests requests;
	struct cfs_bpf bpf;
};

static void deadline(struct cfs_client *c)
{
	cfs_accel_deadline(c);
	cfs_gates_deadline(c);
}

int cfs_client_create(const struct cfs_client_opts *o, struct cfs_client **ret_c)
{
	struct cfs_fs_params params = { .front = &cfs_kernel_front, .session_changed = cfs_observe_session,
					.deadline_changed = deadline };
	struct layers *layers = calloc(1, sizeof(*layers));
	struct cfs_client *c;
	int gate_fd, rc = layers ? cfs_gate_create(o->bpf, &params.gate, &gate_fd) : -ENOMEM;

	if (rc) {
		free(layers);
		return rc;
	}
	rc = cfs_fs_assemble(o, &params, &c);
	if (rc) {
		cfs_gate_destroy(params.gate, gate_fd);
		free(layers);
		return rc;
	}
	c->mount = &layers->mount;
	pthread_mutex_init(&c->mount->gates_lock, NULL);
	c->requests = &layers->requests;
	c->bpf = &layers->bpf;
	c->bpf->gate_fd = gate_fd;
	rc = cfs_opstat_create(&c->requests->opstat);
	if (!rc)
		rc = cfs_kernel_create(c);
	if (rc) {
		cfs_client_destroy(c);
		return rc;
	}
	*ret_c = c;
	return 0;
}

int cfs_client_start(struct cfs_client *c, char *err, size_t errlen)
{
	int rc = cfs_fs_start(c, err, errlen);

	if (rc)
		return rc;
	rc = cfs_suspend_create(c, &c->kernel->suspend);
	if (rc)
		snprintf(err, errlen, "cannot start threads: %s", strerror(-rc));
	return rc;
}

void cfs_client_stop(struct cfs_client *c)
{
	__atomic_store_n(&c->stopping, true, __ATOMIC_SEQ_CST);
	if (c->kernel) {
		cfs_suspend_destroy(c->kernel->suspend);
		c->kernel->suspend = NULL;
	}
	cfs_fs_stop(c);
	cfs_kernel_stop(c);
}

void cfs_client_destroy(struct cfs_client *c)
{
	struct cfs_bpf_gate *gate;
	struct layers *layers;

	if (!c)
		return;
	cfs_client_stop(c);
	gate = c->gate;
	layers = cfs_container_of(c->mount, struct layers, mount);
	if (c->kernel)
		cfs_offered_destroy(c->kernel->offered);
	cfs_kernel_destroy(c);
	cfs_opstat_destroy(c->requests->opstat);
	free(c->takeover);
	cfs_fs_destroy(c);
	/* the metadata cache has used both until now */
	cfs_accel_destroy(layers->bpf.accel);
	cfs_gate_destroy(gate, layers->bpf.gate_fd);
	free(layers);
}
