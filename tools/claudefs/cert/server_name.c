// SPDX-License-Identifier: MIT
/* server_name.c - see server_name.h. Each running node says itself which certificate it uses. */
#include "server_name.h"

#include "base/addr.h"
#include "tools/claudefs/admin_call.h"
#include "tools/claudefs/cmd.h"
#include "tools/claudefs/node_operand.h"

#include <claudefs/wire_map.h>
#include <ctype.h>
#include <jansson.h>
#include <string.h>

#define VERB "cert"
#define DEFAULT_PORT_SUFFIX ":9510"
#define REFUSE(format, ...) cmd_fail(CMD_FAIL, VERB, "not revoked: " format, __VA_ARGS__)
#define OR_FORCE "--force revokes the certificate of that name"

struct cmd_cert_name cmd_cert_name_of_address(const char *address)
{
	const char *port = strrchr(address, ':');
	const char *end = port && !strcmp(port, DEFAULT_PORT_SUFFIX) ? port : strchr(address, 0);
	struct cmd_cert_name name = { "" };
	size_t len = 0;

	for (const char *c = address; c < end && len < CFS_CERT_NAME_MAX; c++) {
		if (isalnum((unsigned char)*c) || *c == '.' || *c == '-')
			name.text[len++] = *c;
		else if (*c != '[' && *c != ']')
			name.text[len++] = '_';
	}
	return name;
}

bool cmd_cert_is_issued(const struct cfs_ca *ca, const char *name, enum cfs_cert_role role)
{
	struct cfs_identity who;
	bool revoked;

	for (unsigned i = 0; cfs_ca_issued(ca, i, &who, &revoked); i++)
		if (!strcmp(who.name, name) && (!role || who.role == role))
			return true;
	return false;
}

static const char *text_of(const json_t *row, const char *key)
{
	return json_string_value(json_object_get(row, key));
}

static const char *label_of(const json_t *row)
{
	return text_of(row, "name") ?: text_of(row, "address") ?: "?";
}

static long long id_of(const json_t *row)
{
	return json_integer_value(json_object_get(row, "id"));
}

/* Adds the key "certificate" to the row of each node that answers. */
static void ask_nodes(const json_t *rows)
{
	static char reply[CFS_BODY_MAX];

	for (size_t i = 0; i < json_array_size(rows); i++) {
		json_t *row = json_array_get(rows, i);
		const char *address = text_of(row, "address");
		json_auto_t *status = NULL;
		uint32_t len = 0;

		if (!address || !json_is_true(json_object_get(row, "up")) ||
		    cmd_ask_server(address, reply, sizeof(reply), &len))
			continue;
		status = json_loadb(reply, len, 0, NULL);
		json_object_set(row, "certificate",
				json_object_get(json_object_get(status, "tls"), "name"));
	}
}

/* A node other than @except that uses the certificate or, if @name is NULL, that has not said. */
static const json_t *find_user(const json_t *rows, const json_t *except, const char *name)
{
	for (size_t i = 0; i < json_array_size(rows); i++) {
		const json_t *row = json_array_get(rows, i);
		const char *used = text_of(row, "certificate");

		if (row != except && (name ? used && !strcmp(used, name) : !used))
			return row;
	}
	return NULL;
}

/* A number that names a certificate is no ID. */
static unsigned match_node(const struct cfs_ca *ca, const json_t *rows, const char *text,
			   const json_t **ret_row)
{
	struct cfs_member_req req;

	if (!cmd_admin_parse_id(text, &req))
		return cmd_match_node(rows, text, ret_row) ?:
			       cmd_match_first_label(rows, text, ret_row);
	for (size_t i = 0; i < json_array_size(rows) && !cmd_cert_is_issued(ca, text, 0); i++) {
		*ret_row = json_array_get(rows, i);
		if ((uint64_t)id_of(*ret_row) + 1 == cfs_le64_to_cpu(req.member))
			return 1;
	}
	return 0;
}

/* @name is no node's. If its user is called like another certificate, the names are mixed up. */
static int check_certificate(const struct cfs_ca *ca, const json_t *rows, const char *name)
{
	const json_t *user = find_user(rows, NULL, name);

	if (!user || !cmd_cert_is_issued(ca, label_of(user), CFS_CERT_SERVER))
		return CMD_OK;
	return REFUSE("the certificate %s is in use on %s (node %lld); " OR_FORCE, name,
		      label_of(user), id_of(user));
}

static bool is_of_a_node(const json_t *rows, const char *name)
{
	for (size_t i = 0; i < json_array_size(rows); i++) {
		const char *address = text_of(json_array_get(rows, i), "address");

		if (address && !strcmp(cmd_cert_name_of_address(address).text, name))
			return true;
	}
	return find_user(rows, NULL, name);
}

/* A valid server's certificate that is newer than those of @name, and that nothing accounts for. */
static struct cmd_cert_name find_alternative(const struct cfs_ca *ca, const json_t *rows,
					     const char *name)
{
	struct cmd_cert_name found = { "" };
	struct cfs_identity who;
	bool revoked;

	for (unsigned i = 0; cfs_ca_issued(ca, i, &who, &revoked); i++) {
		if (who.role != CFS_CERT_SERVER)
			continue;
		if (!strcmp(who.name, name))
			found.text[0] = 0;
		else if (!revoked && !is_of_a_node(rows, who.name))
			snprintf(found.text, sizeof(found.text), "%s", who.name);
	}
	return found;
}

static int resolve_node(const struct cfs_ca *ca, const json_t *rows, const json_t *node,
			const char *text, struct cmd_cert_choice *ret_choice)
{
	const struct cmd_cert_name usual = cmd_cert_name_of_address(text_of(node, "address") ?: "");
	const bool names_certificate = cmd_cert_is_issued(ca, text, 0);
	const char *used = text_of(node, "certificate");
	const char *name = used ?: names_certificate ? text : usual.text;
	const json_t *other = find_user(rows, node, name);

	if (names_certificate && strcmp(name, text) != 0)
		return REFUSE("%s uses the certificate %s, and not %s: to revoke that, give the "
			      "node's ID, %lld; " OR_FORCE,
			      label_of(node), name, text, id_of(node));
	if (other)
		return REFUSE("the certificate %s is in use on %s (node %lld); " OR_FORCE, name,
			      label_of(other), id_of(other));
	if (!used && !cmd_cert_is_issued(ca, name, CFS_CERT_SERVER))
		return REFUSE("%s does not answer: name its certificate, from claudefs cert ls",
			      label_of(node));
	other = used || !strcmp(name, usual.text) ? NULL : find_user(rows, node, NULL);
	if (other)
		return REFUSE("%s and %s do not answer, and either may have the certificate "
			      "%s; " OR_FORCE,
			      label_of(node), label_of(other), name);
	snprintf(ret_choice->name.text, sizeof(ret_choice->name.text), "%s", name);
	if (!used)
		ret_choice->alternative = find_alternative(ca, rows, name);
	return CMD_OK;
}

int cmd_cert_resolve(const struct cfs_ca *ca, const char *servers, const char *text,
		     struct cmd_cert_choice *ret_choice)
{
	const struct cfs_member_req list = { .action = cfs_cpu_to_le32(CFS_MEMBER_LIST) };
	json_auto_t *rows = NULL;
	const json_t *node = NULL;
	unsigned count;

	if (cmd_admin_call(VERB, servers, &list, "", &rows))
		return REFUSE("cannot tell which server %.80s is; " OR_FORCE, text);
	count = match_node(ca, rows, text, &node);
	if (count > 1)
		return REFUSE(
			"'%.80s' matches %u nodes: give an ID from claudefs node ls; " OR_FORCE,
			text, count);
	ask_nodes(rows);
	return count ? resolve_node(ca, rows, node, text, ret_choice) :
		       check_certificate(ca, rows, text);
}

/* NULL unless a leader answers at once. */
static json_t *try_list_nodes(const char *servers)
{
	const struct cfs_member_req list = { .action = cfs_cpu_to_le32(CFS_MEMBER_LIST) };
	static char reply[CFS_BODY_MAX];
	char leader[CFS_ADDR_BYTES];
	uint32_t len = 0;
	int rc = cmd_call_server(servers, CFS_OP_MEMBER, &list, sizeof(list), reply, sizeof(reply),
				 &len);

	if (rc == CFS_E_NOTLEADER && len && len < sizeof(leader)) {
		snprintf(leader, sizeof(leader), "%.*s", (int)len, reply);
		rc = cmd_call_server(leader, CFS_OP_MEMBER, &list, sizeof(list), reply,
				     sizeof(reply), &len);
	}
	return rc ? NULL : json_loadb(reply, len, 0, NULL);
}

int cmd_cert_check_is_no_node(const struct cfs_ca *ca, const char *servers, const char *text)
{
	json_auto_t *rows = try_list_nodes(servers);
	const json_t *node = NULL;

	for (size_t i = 0; i < json_array_size(rows); i++)
		if (!strcmp(label_of(json_array_get(rows, i)), text))
			node = json_array_get(rows, i);
	if (!node)
		return CMD_OK;
	if (!cmd_cert_is_issued(ca, text, 0))
		return REFUSE("the join tokens of %s are cancelled, but a node has that name too: "
			      "to shut it out, give its ID, %lld",
			      text, id_of(node));
	return REFUSE("%s is a client or an admin, and a node too: for the node, give its ID, "
		      "%lld; " OR_FORCE,
		      text, id_of(node));
}
