/* SPDX-License-Identifier: MIT */
/* inherit_i.h - the part of inherit.h for the state machine. Results are as in meta_i.h. */
#ifndef CFS_SERVER_META_VOLUME_INHERIT_I_H
#define CFS_SERVER_META_VOLUME_INHERIT_I_H

#include "server/meta/volume/inherit.h"
#include "server/meta/volume/volume_i.h"

/* With the entry that raises the format level to 6. */
int cfs_ms_inherit_begin(struct cfs_tx *t);
cfs_op_apply_fn cfs_ms_op_inherit;
cfs_op_footprint_fn cfs_ms_fp_inherit;

#endif
