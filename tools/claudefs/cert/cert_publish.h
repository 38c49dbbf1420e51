/* SPDX-License-Identifier: MIT */
/* cert_publish.h - sends revocation lists to a cluster's nodes. */
#ifndef CFS_TOOLS_CERT_PUBLISH_H
#define CFS_TOOLS_CERT_PUBLISH_H

#include "tools/claudefs/access.h"

/* The cluster of a `cert` command. The caller sets the first two members, and zeroes the third. */
struct cmd_cert_cluster {
	struct cmd_access access;
	const char *given; /* the operand SERVER, or NULL */
	const char *servers;
};

/* Whether a cluster is named, or this machine's server trusts @ca_dir; that is then the cluster. */
bool cmd_cert_cluster_is_known(struct cmd_cert_cluster *cluster, const char *ca_dir);
/* As cmd_find_cluster(), but it may be repeated. */
const char *cmd_cert_servers(struct cmd_cert_cluster *cluster);

/* @path: a file of lists, or a directory with ca.crl. Prints each result. Return: an exit code. */
int cmd_cert_publish(struct cmd_cert_cluster *cluster, const char *path, bool json);
/* The same if the cluster is known; else says what to do. */
int cmd_cert_publish_if_known(struct cmd_cert_cluster *cluster, const char *ca_dir, bool json);

#endif
