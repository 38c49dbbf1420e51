/* SPDX-License-Identifier: MIT */
/* cert_publish.h - sends revocation lists to a cluster's nodes. Both return an exit code. */
#ifndef CFS_TOOLS_CERT_PUBLISH_H
#define CFS_TOOLS_CERT_PUBLISH_H

#include "tools/claudefs/access.h"

/* @path: a file of lists, or a directory with ca.crl. @server may be NULL. Prints each result. */
int cmd_cert_publish(const struct cmd_access *access, const char *path, const char *server,
		     bool json);
/* The same if a cluster is named, or this machine's server trusts @ca_dir; else says what to do. */
int cmd_cert_publish_if_known(const struct cmd_access *access, const char *ca_dir,
			      const char *server, bool json);

#endif
