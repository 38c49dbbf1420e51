// SPDX-License-Identifier: MIT
/* serve_locate.c - OBJ_LOCATE; see wire_local.h. */
#include "server/target/serve_i.h"

#include <claudefs/wire_local.h>

#include <errno.h>
#include <string.h>
#include <sys/stat.h>

static void located(struct cfs_request *r)
{
	struct object_op *op = cfs_container_of(r, struct object_op, request);
	const struct cfs_reactor *reactor = op->job.reactor;
	const struct cfs_nvme_access *nvme = &r->locate.nvme;
	const char *path = nvme->nsid ? nvme->generic : op->target->path;
	const size_t len = strlen(path);
	struct {
		struct cfs_obj_locate_rep rep;
		char path[CFS_LOCATE_PATH_MAX];
	} body;
	struct stat st;

	if (r->status || len > sizeof(body.path) || stat(path, &st)) {
		cfs_object_op_end(op, r->status ? r->status : EOPNOTSUPP);
		return;
	}
	body.rep = (struct cfs_obj_locate_rep){
		.st_dev = cfs_cpu_to_le64(S_ISREG(st.st_mode) ? st.st_dev : st.st_rdev),
		.st_ino = cfs_cpu_to_le64(S_ISREG(st.st_mode) ? st.st_ino : 0),
		.offset = cfs_cpu_to_le64(r->locate.place.offset),
		.salt = cfs_cpu_to_le64(r->locate.place.salt),
		.nsid = cfs_cpu_to_le32(nvme->nsid),
		.block_bytes = cfs_cpu_to_le32(nvme->block_bytes),
		.command_bytes = cfs_cpu_to_le32(nvme->command_bytes),
	};
	memcpy(body.path, path, len);
	cfs_heat_note(reactor->service->heat, &r->locate.oid, cfs_clock_boot_ns(reactor->clock));
	cfs_object_op_reply(op, 0, &body, (uint32_t)(sizeof(body.rep) + len));
	cfs_job_free(&op->job);
}

uint32_t cfs_serve_locate(struct object_op *op, struct cfs_cursor *c)
{
	struct cfs_obj_locate_req req;
	uint32_t status;

	cfs_take_struct(c, &req);
	status = cfs_cursor_end(c) ? CFS_E_PROTO : cfs_object_op_target(op, req.target);
	if (status)
		return status;
	op->request = (struct cfs_request){ .type = CFS_REQUEST_LOCATE,
					    .target = op->target,
					    .done = located,
					    .locate = { .oid = req.oid } };
	cfs_request_submit(op->job.reactor, &op->request);
	return 0;
}
