/* SPDX-License-Identifier: MIT */
/* bug_report.h - the file of `claudefs doctor --report`. */
#ifndef CFS_TOOLS_DOCTOR_BUG_REPORT_H
#define CFS_TOOLS_DOCTOR_BUG_REPORT_H

#include "site.h"

/* @findings is the document of `doctor --json`. Returns an exit code, after a message. */
int doctor_write_report(const char *path, const struct doctor_site *site, const json_t *findings);

#endif
