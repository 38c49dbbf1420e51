/* SPDX-License-Identifier: MIT */
/* site.h - doctor's checks beyond the kernel: this machine's mounts, the servers and updatedb. */
#ifndef CFS_TOOLS_DOCTOR_SITE_H
#define CFS_TOOLS_DOCTOR_SITE_H

#include "tools/claudefs/access.h"

#include <jansson.h>

struct doctor_site {
	struct cmd_access access; /* `config` is NULL on a machine without a server */
	const char *servers; /* HOST:PORT[,...]; NULL: none is known */
	json_t *status; /* of the first server that answers, or NULL */
	const char *health; /* its state, or NULL */
	json_t *mounts; /* the status of at most 16 mounts, by mount point; null: no answer */
	json_t *problems, *warnings; /* arrays of lines */
};

/* @config is the value of --config, or NULL. */
void doctor_site_check(struct doctor_site *site, const char *config);
void doctor_site_free(struct doctor_site *site);

#endif
