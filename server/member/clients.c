// SPDX-License-Identifier: MIT
/* clients.c - see clients.h. */
#include "server/member/clients.h"

#include "server/member/directory.h"

#include <errno.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#define LIST_BYTES (CFS_BODY_MAX - 512u) /* leaves room for add_next_shard() */

struct json_t *cfs_replica_clients_json(const struct cfs_replica *r, uint64_t first_id)
{
	return cfs_shard_json(r->shard, first_id, LIST_BYTES);
}

/* Says where the list goes on (0: nowhere), and which shards before that are not known to be up. */
static void add_next_shard(const struct cfs_replica *r, json_t *page)
{
	const struct cfs_shard_view *view = cfs_directory_view(r->host->directory);
	json_t *skipped = json_array();
	uint32_t next = r->id + 1;

	for (; next < view->table.n_shards && !view->status[next].up; next++)
		if (cfs_shard_exists(&view->table.shards[next]))
			json_array_append_new(skipped, json_integer(next));
	json_object_set_new(page, "next_shard",
			    json_integer(next < view->table.n_shards ? next : 0));
	json_object_set_new(page, "skipped_shards", skipped);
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

		add_next_shard(r, page);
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
