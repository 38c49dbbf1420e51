/* SPDX-License-Identifier: MIT */
/* inode_number.h - the number by which servers and the mount's daemon know a file (claudefs/st_ino.h). */
#ifndef CFS_TOOLS_INODE_NUMBER_H
#define CFS_TOOLS_INODE_NUMBER_H

#include <fcntl.h>
#include <stdint.h>
#include <sys/stat.h>

/* Of the file whose status has @st_ino. The other arguments are as for fstatat(2). */
uint64_t inode_number(int dir, const char *path, int flags, uint64_t st_ino);
/* fstatat(2), but with that number in st_ino. An empty path stands for @dir itself. */
int inode_stat(int dir, const char *path, struct stat *ret_st, int flags);

#endif
