// SPDX-License-Identifier: MIT
/* enrol.c - see enrol.h. */
#include "server/node/enrol.h"

#include "base/addr.h"
#include "base/uuid.h"
#include "tls/token.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

struct enrolment {
	struct cfs_node *node;
	struct cfs_caller *caller;
	struct cfs_msg_hdr hdr;
	char peer[CFS_ADDR_MAX], cluster[37], ca_dir[PATH_MAX];
	uint8_t request[CFS_TOKEN_REQUEST_MAX];
	/* results */
	int err;
	char why[CFS_CREDS_WHY_MAX];
	struct cfs_identity who;
	char *reply;
};

static void answer(struct cfs_caller *caller, const struct cfs_msg_hdr *hdr, uint32_t status,
		   const char *text)
{
	cfs_caller_reply(caller, hdr, status, text, (uint32_t)strlen(text));
	cfs_caller_close(caller);
}

static void redeem(void *arg)
{
	struct enrolment *e = arg;
	json_t *reply = NULL;

	e->err = cfs_token_redeem(e->ca_dir, e->request, cfs_le32_to_cpu(e->hdr.body_len), e->why,
				  &e->who, &reply);
	explicit_bzero(e->request, sizeof(e->request));
	if (e->err)
		return;
	json_object_set_new(reply, "cluster", json_string(e->cluster));
	e->reply = json_dumps(reply, JSON_COMPACT);
	json_decref(reply);
	if (!e->reply || strlen(e->reply) > CFS_BODY_MAX) {
		snprintf(e->why, sizeof(e->why), "the reply does not fit into a message");
		e->err = -EMSGSIZE;
	}
}

static void redeemed(void *arg)
{
	struct enrolment *e = arg;

	if (e->err)
		cfs_warn("no certificate for %s: %s", e->peer, e->why);
	else
		cfs_info("%s has redeemed a token for the %s certificate %s", e->peer,
			 cfs_cert_role_name(e->who.role), e->who.name);
	if (!e->err)
		cfs_event(cfs_events_source(&e->node->cluster), CFS_EVENT_COMMAND,
			  "%s has joined with the %s certificate %s", e->peer,
			  cfs_cert_role_name(e->who.role), e->who.name);
	if (!e->err)
		answer(e->caller, &e->hdr, 0, e->reply);
	else if (e->err == -EKEYREJECTED)
		answer(e->caller, &e->hdr, EKEYREJECTED, e->why);
	else
		answer(e->caller, &e->hdr, EIO, "it cannot use its CA, and says why in its log");
	e->node->enrolling = false;
	cfs_caller_put(e->caller);
	free(e->reply);
	free(e);
}

void cfs_enrol_serve(struct cfs_node *n, struct cfs_caller *caller, const struct cfs_msg *msg)
{
	const struct cfs_identity *who = caller->conn->who;
	const uint32_t len = cfs_le32_to_cpu(msg->hdr.body_len);
	struct cfs_clock *clock = n->host.p.clock;
	struct enrolment *e;

	if (!who || who->role != CFS_CERT_NONE || !len || len > CFS_TOKEN_REQUEST_MAX) {
		answer(caller, &msg->hdr, CFS_E_PROTO, "");
		return;
	}
	e = n->enrolling ? NULL : calloc(1, sizeof(*e));
	if (e) {
		*e = (struct enrolment){ .node = n, .caller = caller, .hdr = msg->hdr };
		memcpy(e->request, msg->body, len);
		snprintf(e->peer, sizeof(e->peer), "%s", caller->conn->peer);
		cfs_uuid_text(e->cluster, n->host.cluster);
		cfs_token_ca_dir(n->host.p.creds, e->ca_dir);
	}
	if (!e || clock->ops->offload(clock, redeem, redeemed, e)) {
		free(e);
		answer(caller, &msg->hdr, EAGAIN, "it is busy with other tokens");
		return;
	}
	caller->refs++;
	n->enrolling = true;
}
