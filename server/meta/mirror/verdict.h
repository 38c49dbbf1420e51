/* SPDX-License-Identifier: MIT */
/* verdict.h - whether an end of a mirror has stopped or is late, by its ages. Pure. */
#ifndef CFS_SERVER_META_MIRROR_VERDICT_H
#define CFS_SERVER_META_MIRROR_VERDICT_H

#include "server/meta/mirror/mirror.h"

/* Why it is failing, or NULL. The text is static, or the end's error. */
const char *cfs_mirror_fault(const struct cfs_mirror_view *end);
bool cfs_mirror_is_late(const struct cfs_mirror_view *end);

#endif
