// SPDX-License-Identifier: MIT
/*
 * assemble.c - see assemble.h. Adds the kernel and the BPF tier to the modules of fs/parts.h.
 */
#include "client/mount/assemble.h"

#include "client/bpf/accel.h"
#include "client/fs/parts.h"
#include "client/fuse/kernel.h"
#include "client/fuse/offered.h"
#include "client/fuse/suspend.h"
#include "client/mount/gates.h"
#include "client/mount/observe.h"
#include "client/transport/opstat.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void deadline(struct cfs_client *c)
{
	cfs_accel_deadline(c);
	cfs_gates_deadline(c);
}

int cfs_client_create(const struct cfs_client_opts *o, struct cfs_client **ret_c)
{
	struct cfs_fs_params params = { .front = &cfs_kernel_front, .session_changed = cfs_observe_session,
					.deadline_changed = deadline };
	struct cfs_client *c;
	int gate_fd, rc = cfs_gate_create(o->bpf, &params.gate, &gate_fd);

	if (rc)
		return rc;
	rc = cfs_fs_assemble(o, &params, &c);
	if (rc) {
		cfs_gate_destroy(params.gate, gate_fd);
		return rc;
	}
	c->gate_fd = gate_fd;
	rc = cfs_opstat_create(&c->opstat);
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
	struct cfs_accel *accel;
	int gate_fd;

	if (!c)
		return;
	cfs_client_stop(c);
	gate = c->gate;
	gate_fd = c->gate_fd;
	accel = c->accel;
	cfs_kernel_destroy(c);
	cfs_opstat_destroy(c->opstat);
	cfs_offered_destroy(c->offered);
	free(c->takeover);
	cfs_fs_destroy(c);
	/* the metadata cache has used both until now */
	cfs_accel_destroy(accel);
	cfs_gate_destroy(gate, gate_fd);
}
