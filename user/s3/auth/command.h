/* SPDX-License-Identifier: MIT */
/* command.h - runs a credential_process. */
#ifndef CFS_S3_AUTH_COMMAND_H
#define CFS_S3_AUTH_COMMAND_H

#include "s3/auth/fetch.h"

/* Returns 0 with the command's output in f->reply, or -errno with f->why. */
int cfs_aws_run_command(struct cfs_aws_fetch *f);

#endif
