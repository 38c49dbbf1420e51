// SPDX-License-Identifier: MIT
/* forward.c - see forward.h. */
#include "server/member/forward.h"

#include "server/member/directory.h"

#include <errno.h>
#include <string.h>

struct forward {
	struct cfs_job job;
	struct cfs_shard_call call;
	struct cfs_caller *caller;
	struct cfs_msg_hdr hdr;
	uint8_t body[];
};

static void release(struct cfs_job *job)
{
	cfs_caller_put(cfs_container_of(job, struct forward, job)->caller);
}

static void answered(struct cfs_shard_call *call, const struct cfs_msg *reply)
{
	struct forward *f = cfs_container_of(call, struct forward, call);
	static const char silent[] = "a shard does not answer: see claudefs health";

	if (reply)
		cfs_caller_reply(f->caller, &f->hdr, cfs_le32_to_cpu(reply->hdr.status),
				 reply->body, cfs_le32_to_cpu(reply->hdr.body_len));
	else
		cfs_caller_reply(f->caller, &f->hdr, EAGAIN, silent, sizeof(silent) - 1);
	cfs_job_free(&f->job);
}

static void forward(const struct cfs_host *host, uint32_t shard, bool is_local,
		    struct cfs_caller *caller, const struct cfs_msg *msg)
{
	static const char absent[] = "it names a shard that does not exist";
	const uint32_t len = cfs_le32_to_cpu(msg->hdr.body_len);
	struct forward *f;

	if (shard >= CFS_SHARDS_MAX ||
	    !cfs_shard_exists(&cfs_directory_view(host->directory)->table.shards[shard])) {
		cfs_caller_reply(caller, &msg->hdr, ENOENT, absent, sizeof(absent) - 1);
		return;
	}
	f = cfs_job_new(host->reactor, sizeof(*f) + len, release);
	if (!f) {
		cfs_caller_reply(caller, &msg->hdr, ENOMEM, NULL, 0);
		return;
	}
	caller->refs++;
	f->caller = caller;
	f->hdr = msg->hdr;
	if (len)
		memcpy(f->body, msg->body, len);
	f->call = (struct cfs_shard_call){ .shard = shard,
					   .opcode = cfs_le16_to_cpu(msg->hdr.opcode),
					   .body = f->body,
					   .body_len = len,
					   .is_local = is_local,
					   .done = answered };
	if (!cfs_directory_call(host->directory, &f->call))
		answered(&f->call, NULL);
}

void cfs_forward(const struct cfs_host *host, uint32_t shard, struct cfs_caller *caller,
		 const struct cfs_msg *msg)
{
	forward(host, shard, false, caller, msg);
}

void cfs_forward_locally(const struct cfs_host *host, uint32_t shard, struct cfs_caller *caller,
			 const struct cfs_msg *msg)
{
	forward(host, shard, true, caller, msg);
}
