/* SPDX-License-Identifier: MIT */
/* wire_listing.h - additions to READDIR and to the recall of directories; see wire.h. */
#ifndef CLAUDEFS_WIRE_LISTING_H
#define CLAUDEFS_WIRE_LISTING_H

/* The server accepts CFS_READDIR_LEASES. */
#define CFS_FEAT_READDIR_LEASES (1ull << 21)

/*
 * With CFS_READDIR_PLUS: also grant the leases that govern the attributes of subdirectories and of
 * files with several links, as LOOKUP does.
 */
#define CFS_READDIR_LEASES 2u

/*
 * With CFS_BRK_DIR: it suffices to forget the directory's attributes, its listing and its absent
 * names. A client that keeps the lease for the existing entries answers CFS_BRKR_KEPT.
 */
#define CFS_BRK_ABSENT 0x10000u

/*
 * MKNODE, LINK and UNLINK, instead of CFS_V_DIRATTR: the mode, owner and flags of `dirattr` may be
 * kept. Their change is recalled with CFS_BRK_ATTR, but that of the other fields is not.
 */
#define CFS_V_ACCESS 128u

#endif
