// SPDX-License-Identifier: MIT
/* host.c - see host.h. */
#include "server/member/host.h"

#include "placement/map_feed.h"

#include "rpc/codec.h"
#include "server/target/serve.h"

#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void cfs_host_fail(struct cfs_host *h, int err, const char *why)
{
	enum cfs_host_phase was = h->phase;

	if (was != CFS_HOST_STARTING && was != CFS_HOST_SERVING)
		return;
	h->phase = CFS_HOST_FAILED;
	if (why != h->why)
		snprintf(h->why, sizeof(h->why), "%s", why);
	if (was == CFS_HOST_SERVING)
		h->p.failed(h->p.arg, err, h->why);
	else
		h->p.started(h->p.arg, err, h->why);
}

static int make_peers(struct cfs_host *h, bool data, uint32_t shard, struct cfs_peers **ret_peers)
{
	struct cfs_peers_params peers = { .clock = h->p.clock,
					  .net = h->p.net,
					  .local_net = shard ? NULL : h->p.local_net,
					  .shard = shard,
					  .local_addr = h->advertise,
					  .local_listen = CFS_HOST_LOCAL_ADDR,
					  .data = data };

	memcpy(peers.cluster, h->cluster, sizeof(peers.cluster));
	return cfs_peers_create(&peers, ret_peers);
}

int cfs_host_make_peers(struct cfs_host *h, bool data, struct cfs_peers **ret_peers)
{
	return make_peers(h, data, 0, ret_peers);
}

int cfs_host_make_shard_peers(struct cfs_host *h, uint32_t shard, struct cfs_peers **ret_peers)
{
	return make_peers(h, false, shard, ret_peers);
}

void cfs_host_reply_map(const struct cfs_host *h, struct cfs_caller *caller,
			const struct cfs_msg *msg)
{
	uint32_t status = CFS_E_NOTLEADER,
		 len = 0; /* the first leader may not have stored one yet */

	if (h->map)
		status = cfs_map_serve(h->map, msg->body, cfs_le32_to_cpu(msg->hdr.body_len),
				       h->scratch, &len);
	cfs_caller_reply(caller, &msg->hdr, status, h->scratch, len);
}

void cfs_host_reply_json(struct cfs_caller *caller, const struct cfs_msg_hdr *req, json_t *value)
{
	char *text = value ? json_dumps(value, JSON_COMPACT) : NULL;

	if (text && strlen(text) <= CFS_BODY_MAX)
		cfs_caller_reply(caller, req, 0, text, (uint32_t)strlen(text));
	else
		cfs_caller_reply(caller, req, ENOMEM, NULL, 0);
	free(text);
	json_decref(value);
}
