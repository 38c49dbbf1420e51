/* SPDX-License-Identifier: MIT */
/* audit.h - log lines that are exempt from the rate limit of base/log.h. Thread-safe. */
#ifndef CFS_CSI_AUDIT_H
#define CFS_CSI_AUDIT_H

#include "base/base.h"

/* For creations, deletions and leftovers. The arguments must be validated, and so printable. */
void csi_audit(const char *format, ...) CFS_PRINTF(1, 2);

#endif
