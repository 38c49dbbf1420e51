/* SPDX-License-Identifier: MIT */
/* server_name.h - relates the names of server certificates to those that `claudefs node ls` shows. */
#ifndef CFS_TOOLS_CERT_SERVER_NAME_H
#define CFS_TOOLS_CERT_SERVER_NAME_H

#include "tls/ca.h"

struct cmd_cert_name {
	char text[CFS_CERT_NAME_MAX + 1];
};

struct cmd_cert_choice {
	struct cmd_cert_name name; /* empty: the operand is no node */
	struct cmd_cert_name alternative; /* that a node which is down may have instead; or empty */
};

/* The name that `cluster init` gives to the certificate of the server at HOST:PORT. */
struct cmd_cert_name cmd_cert_name_of_address(const char *address);

/* Whether @ca has issued a certificate of this name and, unless @role is 0, of this role. */
bool cmd_cert_is_issued(const struct cfs_ca *ca, const char *name, enum cfs_cert_role role);

/*
 * The certificate that @text means, as the name of a certificate or of a node of @servers. Refuses
 * if it could be that of another node than @text names. Return: an exit code, after a message.
 */
int cmd_cert_resolve(const struct cfs_ca *ca, const char *servers, const char *text,
		     struct cmd_cert_choice *ret_choice);

/*
 * Refuses @text, the name of a client, an admin or a token, if it is a node's too. Those can be
 * revoked without a leader, so it waits for none. Return: an exit code, after a message.
 */
int cmd_cert_check_is_no_node(const struct cfs_ca *ca, const char *servers, const char *text);

#endif
