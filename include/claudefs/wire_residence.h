/* SPDX-License-Identifier: MIT */
/* wire_residence.h - an EXTENTS request that also asks which extents are in S3. */
#ifndef CLAUDEFS_WIRE_RESIDENCE_H
#define CLAUDEFS_WIRE_RESIDENCE_H

/* A flag in cfs_extents_req.pad. */
#define CFS_EXTENTS_RESIDENCE 1u

/* Flags of each cfs_extent in the reply that has an object. They are never stored. */
#define CFS_EXT_ON_FLASH (1u << 29)
#define CFS_EXT_IN_S3 (1u << 30)
#define CFS_EXT_LOST_IN_S3 (1u << 31) /* Its only copy is in a missing or corrupt blob. */

#endif
