// SPDX-License-Identifier: MIT
/* relay.c - see relay.h. */
#include "server/s3/read/relay.h"

#include "base/base.h"

#include <errno.h>
#include <string.h>

void cfs_relay_init(struct cfs_relay *relay, struct cfs_peers *peers)
{
	relay->peers = peers;
	cfs_list_init(&relay->queue);
}

static struct cfs_relay_call *first_for(const struct cfs_relay *relay, const char *addr)
{
	struct cfs_list *pos;

	cfs_list_for_each(pos, &relay->queue)
		if (!strcmp(cfs_list_entry(pos, struct cfs_relay_call, link)->addr, addr))
			return cfs_list_entry(pos, struct cfs_relay_call, link);
	return NULL;
}

static void answered(struct cfs_peer_call *peer, int err, struct cfs_msg *reply)
{
	struct cfs_relay_call *call = cfs_container_of(peer, struct cfs_relay_call, peer), *next;

	while ((next = first_for(call->relay, call->addr))) {
		const int rc = cfs_peer_call(call->relay->peers, next->addr, &next->peer);

		if (rc == -EBUSY)
			break;
		cfs_relay_cancel(next);
		if (rc)
			next->done(next, rc, NULL);
	}
	call->done(call, err, reply);
}

void cfs_relay_send(struct cfs_relay *relay, struct cfs_relay_call *call)
{
	int rc;

	call->relay = relay;
	call->peer.done = answered;
	rc = cfs_peer_call(relay->peers, call->addr, &call->peer);
	if (rc == -EBUSY) {
		call->queued = true;
		cfs_list_add_tail(&relay->queue, &call->link);
	} else if (rc) {
		call->done(call, rc, NULL);
	}
}

bool cfs_relay_cancel(struct cfs_relay_call *call)
{
	if (!call->queued)
		return false;
	call->queued = false;
	cfs_list_del(&call->link);
	return true;
}
