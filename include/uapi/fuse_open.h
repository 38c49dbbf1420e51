/* SPDX-License-Identifier: MIT */
/*
 * fuse_open.h - the length of a reply to FUSE_OPEN that every kernel accepts. struct fuse_open_out
 * grows in Linux 7.4, and a program that is built with such headers may run on an older kernel.
 */
#ifndef UAPI_FUSE_OPEN_H
#define UAPI_FUSE_OPEN_H

#define CFS_FUSE_OPEN_OUT_BYTES 16u

#endif
