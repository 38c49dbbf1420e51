// SPDX-License-Identifier: MIT
/* clients.c - see clients.h. */
#include "server/member/clients.h"

#include "server/member/directory.h"

#include <errno.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#define LIST_BYTES (CFS_BODY_MAX - 64u) /* leaves room for `next_shard` */

struct json_t *cfs_replica_clients_json(const struct cfs_replica *r, uint64_t first_id)
{
	char *text = malloc(LIST_BYTES);
	json_t *doc = text && cfs_shard_json(r->shard, first_id, text, LIST_BYTES) > 0 ?
			      json_loads(text, 0, NULL) :
			      NULL;

	free(text);
	return doc;
}

/* Where the list goes on; 0: nowhere. */
static uint32_t next_shard(const struct cfs_replica *r)
{
	const struct cfs_shard_view *view = cfs_directory_view(r->host->directory);

	for (uint32_t i = r->id + 1; i < view->table.n_shards; i++)
		if (view->status[i].up)
			return i;
	return 0;
}

void cfs_replica_clients_request(const struct cfs_replica *r, struct cfs_caller *caller,
				 const struct cfs_msg_hdr *hdr, const struct cfs_member_req *req)
{
	const uint64_t id = cfs_le64_to_cpu(req->member);
	const char *why = "";
	uint32_t status = 0;

	if (!cfs_shard_knows_sessions(r->shard)) {
		status = EAGAIN;
	} else if (cfs_le32_to_cpu(req->action) == CFS_MEMBER_CLIENT_LIST) {
		json_t *page = cfs_replica_clients_json(r, id);

		json_object_set_new(page, "next_shard", json_integer(next_shard(r)));
		cfs_host_reply_json(caller, hdr, page);
		return;
	} else if (cfs_shard_evict(r->shard, id)) {
		status = req->value ? EAGAIN : 0;
	} else if (!req->value) {
		why = "there is no such client; see claudefs client ls";
		status = ENOENT;
	}
	cfs_caller_reply(caller, hdr, status, why, (uint32_t)strlen(why));
}
