/* SPDX-License-Identifier: MIT */
/* numbering.h - which inode numbers the kernel is told (claudefs/st_ino.h). A daemon has one mount. */
#ifndef CFS_CLIENT_NUMBERING_H
#define CFS_CLIENT_NUMBERING_H

#include <claudefs/st_ino.h>

/* CFS_NUMBERING_OWN until then. Call it before anybody uses the mount. */
void cfs_numbering_set(enum cfs_numbering numbering);
/* What stat(2), readdir(3) and proc(5) show for the inode. */
uint64_t cfs_reported_ino(uint64_t ino);

#endif
