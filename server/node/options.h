/* SPDX-License-Identifier: MIT */
/*
 * options.h - claudefsd's command line, on top of its configuration file.
 */
#ifndef CFS_SERVER_OPTIONS_H
#define CFS_SERVER_OPTIONS_H

#include <stdbool.h>

#include "base/version.h"
#include "server/config/config.h"
#include "server/node/process.h"

struct cfs_options {
	bool check, print, daemon;
	struct json_t *file;	/* cfs_config_list() before the options apply, or NULL; the caller frees it */
};

/*
 * Options win over the file that --config names. All paths are absolute then.
 * -1: go on; else the exit status, and what was wrong has been said.
 */
int cfs_options_read(struct cfs_process *p, int argc, char **argv, struct cfs_config *config, struct cfs_options *o);

#endif
