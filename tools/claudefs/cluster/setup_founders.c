// SPDX-License-Identifier: MIT
/* setup_founders.c - see setup_founders.h. It reads `founding` in a server's status. */
#include "setup_founders.h"

#include "rpc/conn.h"
#include "setup_address.h"
#include "tools/claudefs/cmd.h"

#include <jansson.h>
#include <string.h>

#define VERB "cluster"
#define PROBE_MS 300u

struct founding {
	char members[CFS_NODE_MEMBERS_MAX][CMD_ADDRESS_BYTES];
	char list[CFS_NODE_MEMBERS_MAX * CMD_ADDRESS_BYTES]; /* the same, for messages */
	char source[CMD_ADDRESS_BYTES]; /* the member that has answered */
	unsigned n_members; /* 0: the cluster has formed */
	uint32_t copies;
	uint8_t cluster[16];
	bool tls;
	bool custom_ids; /* the target ids are not those that `cluster init` gives */
};

/* A cmd_setup borrows its addresses. */
static struct founding founding;

static int take_member(struct founding *f, json_t *member)
{
	const size_t len = strlen(f->list);
	const char *address;
	json_int_t target;

	if (f->n_members == CFS_NODE_MEMBERS_MAX ||
	    json_unpack(member, "{s:I, s:s}", "target", &target, "address", &address) ||
	    cmd_setup_address("a member", address, f->members[f->n_members]))
		return -EPROTO;
	snprintf(f->list + len, sizeof(f->list) - len, "%s%s", len ? "," : "", address);
	f->custom_ids |= target != cmd_setup_first_id(f->n_members);
	f->n_members++;
	return 0;
}

/* Also tells @s what the cluster needs. Return: 0, or an error for cmd_fail_server(). */
static int ask(struct cmd_setup *s, const char *server, struct founding *f)
{
	static char reply[CFS_BODY_MAX];
	json_auto_t *status = NULL;
	const char *uuid, *address;
	json_t *members = NULL;
	uint32_t len = 0;
	int copies = 0;
	int rc = cmd_ask_server(server, reply, sizeof(reply), &len);

	memset(f, 0, sizeof(*f));
	if (rc)
		return rc;
	status = json_loadb(reply, len, 0, NULL);
	cmd_setup_take_encryption(s, status);
	if (!json_object_get(status, "founding"))
		return 0;
	if (json_unpack(status, "{s:{s:s, s:s}, s:{s:o, s:i}}", "node", "cluster", &uuid, "address",
			&address, "founding", "members", &members, "copies", &copies) ||
	    cmd_parse_uuid(uuid, f->cluster))
		return -EPROTO;
	snprintf(f->source, sizeof(f->source), "%s", address);
	f->copies = (uint32_t)copies;
	f->tls = json_is_object(json_object_get(status, "tls"));
	for (size_t i = 0; !rc && i < json_array_size(members); i++)
		rc = take_member(f, json_array_get(members, i));
	return rc;
}

static bool is_member(const struct founding *f, const char *address)
{
	for (unsigned i = 0; i < f->n_members; i++)
		if (strcmp(f->members[i], address) == 0)
			return true;
	return false;
}

static int adopt(struct cmd_setup *s, const struct founding *f)
{
	if (f->custom_ids)
		return cmd_fail(
			CMD_FAIL, VERB,
			"the members of %s were configured by hand: use claudefs format, and "
			"copy its [cluster] section",
			f->source);
	if (s->copies && s->copies != f->copies)
		return cmd_fail(CMD_USAGE, VERB,
				"--copies %u conflicts with the %u replicas of %s: leave it out",
				s->copies, f->copies, f->source);
	if (f->tls && !s->tls)
		return cmd_fail(CMD_USAGE, VERB, "%s uses TLS: give --token or --tls", f->source);
	for (unsigned i = 0; i < f->n_members; i++)
		s->members[i] = f->members[i];
	s->n_members = f->n_members;
	s->copies = f->copies;
	memcpy(s->cluster, f->cluster, sizeof(s->cluster));
	return CMD_OK;
}

/* Sets `listen` if exactly one founder could run on this machine, and does not yet. */
static int find_self(struct cmd_setup *s, const struct founding *f)
{
	for (unsigned i = 0; i < f->n_members; i++) {
		if (cmd_setup_try_listen(f->members[i]))
			continue;
		if (s->listen)
			return cmd_fail(
				CMD_USAGE, VERB,
				"both %s and %s are on this machine: choose one with --listen",
				s->listen, f->members[i]);
		s->listen = f->members[i];
	}
	return CMD_OK;
}

int cmd_founders_learn(struct cmd_setup *s, const char *server)
{
	struct founding *f = &founding;
	const int rc = ask(s, server, f);

	if (rc)
		return cmd_fail_server(VERB, server, rc);
	if (!f->n_members)
		return CMD_OK;
	if (!s->listen && find_self(s, f))
		return CMD_USAGE;
	if (!s->listen || !is_member(f, cmd_setup_self(s)))
		return cmd_fail(
			CMD_OK, VERB,
			"warning: the cluster still waits for its members %s, and %s is none of "
			"them: see --listen and --advertise",
			f->list, s->listen ? cmd_setup_self(s) : "this machine");
	if (strcmp(cmd_setup_self(s), f->source) == 0)
		return cmd_fail(CMD_USAGE, VERB,
				"%s is already running: give this server's own address", f->source);
	return adopt(s, f);
}

static bool has_same_members(const struct cmd_setup *s, const struct founding *f)
{
	for (unsigned i = 0; i < s->n_members; i++)
		if (!is_member(f, s->members[i]))
			return false;
	return s->n_members == f->n_members;
}

int cmd_founders_agree(struct cmd_setup *s)
{
	struct founding *f = &founding;

	if (s->tls && cmd_use_tls(VERB, s->tls))
		return CMD_FAIL;
	for (unsigned i = 0; i < s->n_members; i++) {
		if (strcmp(s->members[i], cmd_setup_self(s)) == 0 || ask(s, s->members[i], f) ||
		    !f->n_members)
			continue;
		if (memcmp(f->cluster, s->cluster, sizeof(s->cluster)) != 0)
			return cmd_fail(CMD_USAGE, VERB,
					"%s is founding a cluster with another UUID", f->source);
		if (!has_same_members(s, f))
			return cmd_fail(CMD_USAGE, VERB, "--members conflicts with those of %s: %s",
					f->source, f->list);
		return adopt(s, f);
	}
	return CMD_OK;
}

int cmd_founders_expect_none(const struct cmd_setup *s)
{
	for (unsigned i = 0; i < s->n_members; i++) {
		struct cfs_rpc_conn *conn;

		if (strcmp(s->members[i], cmd_setup_self(s)) == 0 ||
		    cfs_rpc_connect(s->members[i], NULL, PROBE_MS, &conn))
			continue;
		cfs_rpc_close(conn);
		return cmd_fail(CMD_OK, VERB,
				"warning: %s already runs a server, which is not part of this new "
				"cluster: to join its cluster instead, stop this server and use "
				"claudefs cluster join --force",
				s->members[i]);
	}
	return CMD_OK;
}
