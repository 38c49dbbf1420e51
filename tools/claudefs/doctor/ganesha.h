/* SPDX-License-Identifier: MIT */
/* ganesha.h - doctor's check of a gateway's configuration. */
#ifndef CFS_TOOLS_DOCTOR_GANESHA_H
#define CFS_TOOLS_DOCTOR_GANESHA_H

#include <jansson.h>

/* Adds a line to @warnings for each setting by which NFS clients can lose their locks. */
void doctor_check_ganesha(json_t *warnings);

#endif
