// SPDX-License-Identifier: MIT
/* writer.c - see writer.h. */
#include "client/mount/attach/writer.h"

#include "base/escape.h"
#include "client/core/persist.h"
#include "client/fs/fs.h"
#include "client/mount/attach/resolve.h"

#include <claudefs/wire_writer.h>
#include <stdio.h>

struct answer {
	struct cfs_writer_rep rep;
	char node[CFS_NAME_MAX + 1];
};

/* Return: 0 or a positive errno. */
static int ask(struct cfs_client *c, const struct cfs_mount_opts *o, uint64_t dir,
	       struct answer *ret_answer)
{
	const struct cfs_writer_req req = {
		.claim = { cfs_cpu_to_le64(dir), cfs_cpu_to_le64(o->writer_token) },
		.resumes = cfs_cpu_to_le32(o->writer_resumes),
		.name_len = cfs_cpu_to_le32((uint32_t)strlen(o->writer)),
	};
	struct cfs_op_req r = { .opcode = CFS_OP_WRITER,
				.mutating = true,
				.fixed = &req,
				.fixed_len = sizeof(req),
				.more = { { (void *)o->writer, strlen(o->writer) } },
				.rep = ret_answer,
				.rep_max = sizeof(ret_answer->rep) + CFS_NAME_MAX };
	struct cfs_op op = cfs_op_begin(c, NULL);
	int rc;

	memset(ret_answer, 0, sizeof(*ret_answer));
	rc = cfs_op_call_want(&op, &r, sizeof(ret_answer->rep));
	cfs_op_finish(&op);
	cfs_op_end(&op);
	return cfs_op_errno(rc);
}

static int explain(const struct answer *answer, char *err, size_t errlen)
{
	char node[4 * CFS_NAME_MAX + 1];

	cfs_escape(answer->node, node, sizeof(node));
	if (cfs_le32_to_cpu(answer->rep.verdict) == CFS_WRITER_BUSY)
		snprintf(err, errlen,
			 CFS_MOUNT_OTHER_WRITER " node %s, until it unmounts or has been silent "
						"for seven lease times",
			 node);
	else
		snprintf(err, errlen, CFS_MOUNT_OTHER_WRITER " node %s has replaced this one",
			 node);
	return -EBUSY;
}

int cfs_mount_become_writer(struct cfs_client *c, const struct cfs_mount_opts *o, char *err,
			    size_t errlen)
{
	struct answer answer;
	struct cfs_attr attr;
	uint64_t dir;
	int rc;

	if (!o->writer[0] || !o->writer_token) {
		snprintf(err, errlen,
			 "a single writer needs both options, 'writer' and 'writer_token'");
		return -EINVAL;
	}
	dir = cfs_mount_resolve(c, o->subdir, &attr);
	if (!dir) {
		snprintf(err, errlen, "cannot find the directory %s", o->subdir);
		return -ENOENT;
	}
	/* Every session from now on has the claim, whenever the present one ends. */
	__atomic_store_n(&c->writer_dir, dir, __ATOMIC_SEQ_CST);
	if (c->persist)
		*cfs_persist_writer_dir(c->persist) = dir;
	rc = ask(c, o, dir, &answer);
	if (!rc && cfs_le32_to_cpu(answer.rep.verdict) == CFS_WRITER_BUSY)
		rc = ask(c, o, dir, &answer); /* The first request has ended a lapsed session. */
	if (rc) {
		snprintf(err, errlen, "cannot become the writer of %s: %s", o->subdir,
			 strerror(rc));
		return -rc;
	}
	return cfs_le32_to_cpu(answer.rep.verdict) == CFS_WRITER_GRANTED ?
		       0 :
		       explain(&answer, err, errlen);
}
